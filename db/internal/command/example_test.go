package command_test

import (
	"fmt"

	"github.com/rsqld/rsqld/db/internal/command"
	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// A leader creates and encodes a command. Every replica decodes the same command.
func Example() {
	data, err := command.Encode(&commandpb.Command{
		Version: command.Version, Time: 1_700_000_000_000_000_000, Seed: 42,
		Body: &commandpb.Command_Script{Script: &commandpb.Script{
			Statements: []*sqlpb.Statement{{Sql: "insert into log values (datetime('now'))"}},
		}},
	})
	if err != nil {
		fmt.Println(err)
		return
	}
	c, err := command.Decode(data)
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(c.GetScript().Statements[0].Sql)

	_, err = command.Decode([]byte{8, 9}) // a command of version 9
	fmt.Println(err)
	// Output:
	// insert into log values (datetime('now'))
	// decoding a command: the command has version 9, but this node knows versions up to 6: upgrade it to the version of the leader
}
