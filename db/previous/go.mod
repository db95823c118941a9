module github.com/rsqld/rsqld/db/previous

go 1.26.0

require (
	github.com/rsqld/rsqld v0.6.0
	rsqld.invalid/sqlite/3.54.1 v1.63.0
)

require (
	github.com/dustin/go-humanize v1.1.0 // indirect
	github.com/google/uuid v1.6.0 // indirect
	github.com/mattn/go-isatty v0.0.24 // indirect
	github.com/ncruces/go-strftime v1.1.0 // indirect
	github.com/planetscale/vtprotobuf v0.6.0 // indirect
	github.com/remyoudompheng/bigfft v0.0.0-20230129092748-24d4a6f8daec // indirect
	golang.org/x/sys v0.51.0 // indirect
	google.golang.org/protobuf v1.36.12 // indirect
	modernc.org/libc v1.80.1 // indirect
	modernc.org/mathutil v1.7.1 // indirect
	modernc.org/memory v1.12.1 // indirect
	modernc.org/sqlite v1.64.0 // indirect
)

// This applies only to builds within the repository.
replace github.com/rsqld/rsqld => ../..

// Applications need this line too. Go refuses one version of a module under two names.
replace rsqld.invalid/sqlite/3.54.1 => modernc.org/sqlite v1.63.0
