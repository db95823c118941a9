// Package check tests the files that `make release` has built, and the files of the directory deploy. It is a module of
// its own because the types of Kubernetes and Compose are large. `make packages`, `make debian` and `make kubernetes`
// run it. It needs Linux and the programs that docs/contributing/testing.md names, and the first two need root.
//
// The tests install the Debian package in a new root, which systemd boots, start the nodes of the Compose file from the
// files of the image, and give the manifest to the API server and the controllers of Kubernetes. They use no container
// engine and no kubelet, so they do not test the networks and the volumes of those. Programs for macOS and Windows are
// built, but not started.
package check
