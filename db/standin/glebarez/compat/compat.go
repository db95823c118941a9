package compat

import sqlite "github.com/glebarez/go-sqlite"

func init() { sqlite.RegisterAsSQLITE3() }
