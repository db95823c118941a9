// Package figures measures the figures of docs/performance.md. Its tests have the build tag figures and need an otherwise idle
// machine. `make figures` and `make bench` run them.
package figures
