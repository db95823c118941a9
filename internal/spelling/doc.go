// Package spelling finds the name that a mistyped word stands for, for the hints in error messages.
package spelling
