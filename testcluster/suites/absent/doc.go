// Package dm replaces a module that a suite does not need, such as the driver of a database that is not tested.
package dm
