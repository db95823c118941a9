package system

import (
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/rsqld/rsqld/db/internal/engine/model"
)

// predecessorsRow is the name of the row of _rsqld_settings that contains the certificates of SetPredecessors, in
// hexadecimal digits and separated by spaces. It is not a setting.
const predecessorsRow = "predecessors"

func (t *Tables) setPredecessors(certificates [][]byte) error {
	known, err := t.authorities()
	if err != nil {
		return err
	}
	if len(known) > 1 {
		return model.ErrRotating
	}
	const sql = "INSERT OR REPLACE INTO _rsqld_settings VALUES (?, ?)"
	return model.Exec(t.Conn, sql, predecessorsRow, strings.Trim(fmt.Sprintf("%x", certificates), "[]"))
}

func (t *Tables) deletePredecessors() error {
	return model.Exec(t.Conn, "DELETE FROM _rsqld_settings WHERE name = ?", predecessorsRow)
}

func decodePredecessors(row string) (certificates [][]byte, _ error) {
	for word := range strings.FieldsSeq(row) {
		der, err := hex.DecodeString(word)
		if err != nil {
			return nil, model.Damagef("the certificates of the predecessors: %v", err)
		}
		certificates = append(certificates, der)
	}
	return certificates, nil
}
