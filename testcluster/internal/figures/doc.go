// Package figures measures the figures of docs/performance.md. Its tests have the build tag figures and need an otherwise idle
// machine. `make figures`, `make bench`, `make large` and `make absence` run them.
package figures
