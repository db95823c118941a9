// Package xorm selects the version of xorm whose tests are run.
package xorm

// go.sum covers the tests of the packages that a module imports.
import _ "xorm.io/xorm/tests"
