package db

import "github.com/rsqld/rsqld/db/internal/engine/model"

// InjectFault sets engine.Config.ApplyFault of a node.
func InjectFault(c *Config, f model.Fault) { c.applyFault = f }
