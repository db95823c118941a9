// Package orders is the workload of the benchmarks with a large database: a table with random keys and three indexes,
// and requests that arrive at a fixed rate, however slowly the server answers.
//
// It works on rsqld and on PostgreSQL through database/sql. It starts no server, and imports no driver.
package orders
