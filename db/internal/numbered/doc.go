// Package numbered handles parameters such as $2 for the Go driver and its drop-in replacements.
//
// For SQLite, $2 is a name, and it compares each name with all before it. So a bulk insert with some thousand numbered
// parameters takes seconds to compile, on each node. [Plain] avoids that. The package does not assign arguments to
// parameters, because each driver has its own rules for that.
package numbered
