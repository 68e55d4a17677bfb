// Package packages tests the output of `make dist` on Debian systems that run under systemd-nspawn. The tests run the
// commands of the installation and migration pages, the latter with Cyborg 14 and 17, and upgrade the package of the
// newest release. Others check the package with lintian and build the container image. They have the build tag
// "packages"; run them with `make packages`.
package packages
