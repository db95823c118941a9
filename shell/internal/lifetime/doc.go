// Package lifetime parses the lifetimes of users and tokens, for the commands and the shell.
package lifetime
