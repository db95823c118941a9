// Package docs, which is for rsqld's own tests, checks the links and the examples of the manual. The manual begins at
// README.md in this directory.
package docs
