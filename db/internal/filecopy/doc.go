// Package filecopy copies files. It does not make the copies durable.
package filecopy
