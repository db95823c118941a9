// Package textfile gives a user's file or pipe as valid UTF-8 that can be read more than once, in constant memory.
//
// [Open] reads the whole content, so a damaged file or an unclear encoding is an error before any of it is used. Beyond what
// package userfile recognizes, text that is not UTF-8 is read as Windows-1252, in which Excel saves CSV. In UTF-8 with
// a few invalid bytes, these are replaced and counted. Line ends stay as they are.
package textfile
