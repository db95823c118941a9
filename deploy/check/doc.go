// Package check tests the files that `make release` has built, and the files of the directory deploy. It is a module of its own
// because the types of Kubernetes and Compose are large. `make packages` runs it. It needs Linux, root, and the programs that
// docs/contributing/testing.md names.
//
// The tests install the Debian package in a new root, which systemd boots, and start the nodes of the Compose file and of the
// Kubernetes manifest from the files of the image. They need no container engine and no Kubernetes cluster, so they do not test
// networks, volumes and probes. Programs for macOS and Windows are built, but not started.
package check
