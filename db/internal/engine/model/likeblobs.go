package model

import "strings"

// Before the rule UniformLike, a setting and a pragma could make LIKE and GLOB skip blobs. Logs and backups contain the
// setting, and a cluster has it until its upgrade.

const settingLikeBlobs = "sql.like_blobs"

// LikeBlobsAdvice is the way out for those who ask that LIKE and GLOB skip blobs.
const LikeBlobsAdvice = "LIKE and GLOB always read a blob as text; to skip blobs, add typeof(column) <> 'blob' to " +
	"the condition"

// IsLikeBlobs reports whether a name is that of the setting, for the cluster or for one database.
func IsLikeBlobs(name string) bool { return strings.HasPrefix(name+".", settingLikeBlobs+".") }

// SkipsBlobs reports whether a setting with a value makes LIKE and GLOB skip blobs.
func SkipsBlobs(name, value string) bool { return IsLikeBlobs(name) && value == "off" }
