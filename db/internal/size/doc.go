// Package size parses the numbers of bytes that users type, such as 512MiB or 1.5GB.
//
// KiB, MiB, GiB and so on are powers of 1,024 everywhere. KB, MB and GB are the same in commands, flags and settings. Only where the
// HTTP API follows sqld, they are powers of 1,000.
package size
