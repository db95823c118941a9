// Package s3, which is for rsqld's own use except for [Open], stores archives in buckets of Amazon S3 and compatible
// services. A program that embeds a node passes the result of Open in db.Config.Archive.
//
// Open returns an [archive.Store]. An object is stored by one request with a checksum, so it appears completely or not at all. The
// error for a missing object matches [fs.ErrNotExist], and a refusal matches [fs.ErrPermission]. A call that makes no progress for
// 30 seconds fails with [context.DeadlineExceeded].
//
// Credentials come from the environment variables and files of the AWS tools, from the role of the machine, or from a file. A source
// that is configured but unusable is an error: no later source replaces it, and no request is sent unsigned.
package s3
