package command_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/db/internal/command"
	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

func member() *commandpb.Member {
	return &commandpb.Member{Name: "n1", Address: "127.0.0.1:4001", PublicKey: []byte{1, 2, 3}}
}

func token() *commandpb.MintToken {
	return &commandpb.MintToken{Id: make([]byte, 8), Key: make([]byte, 32), Uses: 1}
}

func authority(number uint64) *commandpb.Authority {
	a := &commandpb.Authority{Number: number, Certificate: []byte("certificate")}
	if number > 1 {
		a.Bridge, a.Request = []byte("bridge"), make([]byte, 16)
	}
	return a
}

// trust returns a command that trusts an authority, after a change.
func trust(number uint64, change func(*commandpb.Authority)) *commandpb.Command {
	a := authority(number)
	change(a)
	return &commandpb.Command{Version: 1, Body: &commandpb.Command_TrustAuthority{TrustAuthority: &commandpb.TrustAuthority{Authority: a}}}
}

func user(change func(*commandpb.SetUser)) *commandpb.Command {
	s := &commandpb.SetUser{Action: commandpb.SetUser_ACTION_CREATE, User: &commandpb.User{Name: "app", Role: 1}}
	change(s)
	return &commandpb.Command{Version: 2, Body: &commandpb.Command_SetUser{SetUser: s}}
}

func execution() *sqlpb.Execution { return &sqlpb.Execution{Version: 2, Fingerprint: make([]byte, 32)} }

// commands returns one valid command of each kind.
func commands() map[string]*commandpb.Command {
	return map[string]*commandpb.Command{
		"script": {Version: 1, Time: 42, Seed: 7, Session: make([]byte, 16), Seq: 3, Body: &commandpb.Command_Script{Script: &commandpb.Script{
			Statements: []*sqlpb.Statement{{Sql: "insert into t values(?, :b)", Args: []byte{0, 1, 1}, Names: []string{"b"}}}}}},
		"empty script": {Version: 1, Body: &commandpb.Command_Script{Script: &commandpb.Script{}}},
		"bootstrap": {Version: 1, Body: &commandpb.Command_Bootstrap{Bootstrap: &commandpb.Bootstrap{
			Cluster: make([]byte, 16), Member: member(), Settings: map[string]string{"a": "1", "b": "2"}, Token: token(), Authority: authority(1),
			Execution: execution()}}},
		"set execution": {Version: 1, Body: &commandpb.Command_SetExecution{SetExecution: &commandpb.SetExecution{Execution: execution()}}},
		"mint token":    {Version: 1, Body: &commandpb.Command_MintToken{MintToken: token()}},
		"revoke token":  {Version: 1, Body: &commandpb.Command_RevokeToken{RevokeToken: &commandpb.RevokeToken{Id: make([]byte, 8)}}},
		"use token":     {Version: 1, Body: &commandpb.Command_UseToken{UseToken: &commandpb.UseToken{Id: make([]byte, 8), Member: member()}}},
		"verify":        {Version: 1, Body: &commandpb.Command_Verify{Verify: &commandpb.Verify{Id: []byte("verify 1")}}},
		"change settings": {Version: 1, Body: &commandpb.Command_ChangeSettings{ChangeSettings: &commandpb.ChangeSettings{
			Settings: map[string]string{"a": "1"}}}},
		"upload part": {Version: 1, Body: &commandpb.Command_UploadPart{UploadPart: &commandpb.UploadPart{
			Sha256: make([]byte, 32), Size: 9, Offset: 3, Content: []byte("part")}}},
		"drop upload": {Version: 1, Body: &commandpb.Command_DropUpload{DropUpload: &commandpb.DropUpload{First: 7, Have: 4}}},
		"restore":     {Version: 1, Body: &commandpb.Command_Restore{Restore: &commandpb.Restore{First: 7}}},
		"set time":    {Version: 1, Time: 1, Body: &commandpb.Command_SetTime{SetTime: &commandpb.SetTime{}}},
		"trust":       {Version: 1, Body: &commandpb.Command_TrustAuthority{TrustAuthority: &commandpb.TrustAuthority{Authority: authority(2)}}},
		"retire":      {Version: 1, Body: &commandpb.Command_RetireAuthority{RetireAuthority: &commandpb.RetireAuthority{Successor: 2, Force: true}}},
		"recover":     {Version: 1, Body: &commandpb.Command_Recover{Recover: &commandpb.Recover{Epoch: "1-0123456789abcdef", Survivor: member()}}},
		"set member":  {Version: 1, Body: &commandpb.Command_SetMember{SetMember: &commandpb.SetMember{Member: member(), Removed: true}}},
	}
}

// TestRoundTrip proves that a command of each kind is unchanged after encoding and decoding.
func TestRoundTrip(t *testing.T) {
	for name, c := range commands() {
		data, err := command.Encode(c)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		got, err := command.Decode(data)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if !proto.Equal(got, c) {
			t.Errorf("%s: got %v, want %v", name, got, c)
		}
	}
}

// TestRefusals proves that Encode refuses a malformed command with an error that describes the problem, and that Decode
// refuses it too.
func TestRefusals(t *testing.T) {
	long := strings.Repeat("x", command.MaxNameBytes+1)
	tests := []struct {
		name    string
		command *commandpb.Command
		cause   error
		says    string
	}{
		{"nothing", nil, command.ErrMalformed, "no command"},
		{"no body", &commandpb.Command{Version: 1}, command.ErrMalformed, "it has no body of version 1"},
		{"short session", &commandpb.Command{Version: 1, Session: []byte{1}}, command.ErrMalformed, "session has 1 bytes instead of 16"},
		{"short cluster", &commandpb.Command{Version: 1, Body: &commandpb.Command_Bootstrap{Bootstrap: &commandpb.Bootstrap{Cluster: []byte{1}}}},
			command.ErrMalformed, "cluster id has 1 bytes instead of 16"},
		{"short hash of a file", &commandpb.Command{Version: 1, Body: &commandpb.Command_UploadPart{UploadPart: &commandpb.UploadPart{
			Size: 4, Content: []byte("part")}}}, command.ErrMalformed, "hash of a file has 0 bytes instead of 32"},
		{"a part beyond the end", &commandpb.Command{Version: 1, Body: &commandpb.Command_UploadPart{UploadPart: &commandpb.UploadPart{
			Sha256: make([]byte, 32), Size: 6, Offset: 3, Content: []byte("part")}}}, command.ErrMalformed, "4 bytes at 3 are not part of a file of 6 bytes"},
		{"an offset beyond the end", &commandpb.Command{Version: 1, Body: &commandpb.Command_UploadPart{UploadPart: &commandpb.UploadPart{
			Sha256: make([]byte, 32), Size: 6, Offset: 1 << 63, Content: []byte("part")}}}, command.ErrMalformed, "are not part of a file of 6 bytes"},
		{"no epoch", &commandpb.Command{Version: 1, Body: &commandpb.Command_Recover{Recover: &commandpb.Recover{Survivor: member()}}},
			command.ErrMalformed, "no epoch"},
		{"no survivor", &commandpb.Command{Version: 1, Body: &commandpb.Command_Recover{Recover: &commandpb.Recover{Epoch: "1-0123456789abcdef"}}},
			command.ErrMalformed, "the member is missing"},
		{"no founder", &commandpb.Command{Version: 1, Body: &commandpb.Command_Bootstrap{Bootstrap: &commandpb.Bootstrap{Cluster: make([]byte, 16)}}},
			command.ErrMalformed, "the member is missing"},
		{"short token id", &commandpb.Command{Version: 1, Body: &commandpb.Command_MintToken{MintToken: &commandpb.MintToken{Key: make([]byte, 32)}}},
			command.ErrMalformed, "token id has 0 bytes instead of 8"},
		{"short token key", &commandpb.Command{Version: 1, Body: &commandpb.Command_MintToken{MintToken: &commandpb.MintToken{Id: make([]byte, 8)}}},
			command.ErrMalformed, "token key has 0 bytes instead of 32"},
		{"revoke without id", &commandpb.Command{Version: 1, Body: &commandpb.Command_RevokeToken{RevokeToken: &commandpb.RevokeToken{}}},
			command.ErrMalformed, "token id has 0 bytes instead of 8"},
		{"long maker", &commandpb.Command{Version: 1, Body: &commandpb.Command_MintToken{MintToken: &commandpb.MintToken{
			Id: make([]byte, 8), Key: make([]byte, 32), Maker: long}}}, command.ErrTooLarge, "1025 bytes of the name of a token's creator, the limit is 1024"},
		{"use without member", &commandpb.Command{Version: 1, Body: &commandpb.Command_UseToken{UseToken: &commandpb.UseToken{Id: make([]byte, 8)}}},
			command.ErrMalformed, "the member is missing"},
		{"set without member", &commandpb.Command{Version: 1, Body: &commandpb.Command_SetMember{SetMember: &commandpb.SetMember{}}},
			command.ErrMalformed, "the member is missing"},
		{"no execution version", &commandpb.Command{Version: 1, Body: &commandpb.Command_SetExecution{SetExecution: &commandpb.SetExecution{}}},
			command.ErrMalformed, "the execution version is missing"},
		{"short fingerprint", &commandpb.Command{Version: 1, Body: &commandpb.Command_SetExecution{SetExecution: &commandpb.SetExecution{
			Execution: &sqlpb.Execution{Version: 2, Fingerprint: []byte{1}}}}}, command.ErrMalformed, "has 1 bytes instead of 32"},
		{"no authority", &commandpb.Command{Version: 1, Body: &commandpb.Command_Bootstrap{Bootstrap: &commandpb.Bootstrap{Cluster: make([]byte, 16), Member: member(),
			Execution: &sqlpb.Execution{Version: 2, Fingerprint: make([]byte, 32)}}}},
			command.ErrMalformed, "the authority's certificate is missing"},
		{"authority without request", trust(2, func(a *commandpb.Authority) { a.Request = nil }), command.ErrMalformed, "request for an authority has 0 bytes instead of 16"},
		{"first authority again", trust(2, func(a *commandpb.Authority) { a.Number = 1 }), command.ErrMalformed, "1 is not a valid number for this authority"},
		{"authority zero", trust(2, func(a *commandpb.Authority) { a.Number = 0 }), command.ErrMalformed, "0 is not a valid number for this authority"},
		{"long certificate", trust(2, func(a *commandpb.Authority) { a.Bridge = make([]byte, command.MaxCertificateBytes+1) }), command.ErrTooLarge, "4097 bytes of an authority's certificate"},
		{"nothing to retire", &commandpb.Command{Version: 1, Body: &commandpb.Command_RetireAuthority{RetireAuthority: &commandpb.RetireAuthority{Successor: 1}}},
			command.ErrMalformed, "authority 1 has no predecessor to retire"},
		{"long setting", &commandpb.Command{Version: 1, Body: &commandpb.Command_ChangeSettings{ChangeSettings: &commandpb.ChangeSettings{
			Settings: map[string]string{"a": long}}}}, command.ErrTooLarge, "1025 bytes of a setting, the limit is 1024"},
		{"long address", &commandpb.Command{Version: 1, Body: &commandpb.Command_SetMember{SetMember: &commandpb.SetMember{Member: &commandpb.Member{Address: long}}}},
			command.ErrTooLarge, "1025 bytes of a member's name or address, the limit is 1024"},
		{"a database for the whole cluster", &commandpb.Command{Version: 2, Database: 7, Body: &commandpb.Command_SetMember{
			SetMember: &commandpb.SetMember{Member: member()}}}, command.ErrMalformed, "names database 7 and concerns the whole cluster"},
		{"negative size", &commandpb.Command{Version: 2, Body: &commandpb.Command_LimitDatabase{
			LimitDatabase: &commandpb.LimitDatabase{MaxBytes: -1}}}, command.ErrMalformed, "-1 is not a size"},
		{"empty step", &commandpb.Command{Version: 1, Body: &commandpb.Command_Transaction{
			Transaction: &commandpb.Transaction{Steps: []*commandpb.Step{{}}}}}, command.ErrMalformed, "step 0 has an unknown kind"},
		{"many predecessors", &commandpb.Command{Version: 3, Body: &commandpb.Command_SetPredecessors{
			SetPredecessors: &commandpb.SetPredecessors{Certificates: make([][]byte, 257)}}}, command.ErrTooLarge, "257 certificates"},
		{"unknown action", user(func(s *commandpb.SetUser) { s.Action = 99 }), command.ErrMalformed, "action for the user"},
		{"user without name", user(func(s *commandpb.SetUser) { s.User.Name = "" }), command.ErrMalformed, "the user has no name"},
		{"long user", user(func(s *commandpb.SetUser) { s.User.Name = long }), command.ErrTooLarge, "1025 bytes of a user's name"},
		{"long database", user(func(s *commandpb.SetUser) { s.User.Database = long }), command.ErrTooLarge, "1025 bytes of a database's name"},
		{"unknown role", user(func(s *commandpb.SetUser) { s.User.Role = 4 }), command.ErrMalformed, "4 is not a role"},
		{"text is not UTF-8", &commandpb.Command{Version: 1, Body: &commandpb.Command_Script{Script: &commandpb.Script{
			Statements: []*sqlpb.Statement{{Sql: "select '\xff'"}}}}}, command.ErrMalformed, "UTF-8"},
		{"too many statements", &commandpb.Command{Version: 1, Body: &commandpb.Command_Script{Script: &commandpb.Script{
			Statements: make([]*sqlpb.Statement, command.MaxStatements+1)}}}, command.ErrTooLarge, "100001 statements, the limit is 100000"},
		{"too many bytes", &commandpb.Command{Version: 1, Body: &commandpb.Command_Script{Script: &commandpb.Script{
			Statements: []*sqlpb.Statement{{Sql: strings.Repeat("-", command.MaxBytes)}}}}}, command.ErrTooLarge, "bytes, the limit is 67108864"},
	}
	for _, test := range tests {
		_, err := command.Encode(test.command)
		if !errors.Is(err, test.cause) || !strings.Contains(err.Error(), test.says) {
			t.Errorf("%s: encoding: got %v, want %v that says %q", test.name, err, test.cause, test.says)
		}
		data, err := proto.Marshal(test.command)
		if err != nil || test.command == nil || test.name == "too many statements" { // missing statements cannot be encoded
			continue
		}
		if _, err := command.Decode(data); !errors.Is(err, test.cause) {
			t.Errorf("%s: decoding: got %v, want %v", test.name, err, test.cause)
		}
	}
}

// TestVersions proves that the error for an unknown version contains this version and the newest known one, even if the
// body is of an unknown kind.
func TestVersions(t *testing.T) {
	future := protowire.AppendTag(nil, 1, protowire.VarintType)
	future = protowire.AppendVarint(future, 7)
	future = protowire.AppendTag(future, 99, protowire.BytesType)
	future = protowire.AppendBytes(future, []byte("a body of the future"))
	_, err := command.Decode(future)
	var version *command.VersionError
	if !errors.As(err, &version) || version.Version != 7 {
		t.Fatalf("decoding version 7: got %v, want a *VersionError of 7", err)
	}
	if says := version.Error(); !strings.Contains(says, "version 7") || !strings.Contains(says, "up to 6") || strings.Contains(says, "\n") {
		t.Errorf("the error is %q, want one sentence with both versions", says)
	}
	if _, err := command.Decode(nil); !errors.As(err, &version) || version.Version != 0 {
		t.Errorf("decoding nothing: got %v, want a *VersionError of 0", err)
	}
	if _, err := command.Encode(&commandpb.Command{Version: 7}); !errors.As(err, &version) || version.Version != 7 {
		t.Errorf("encoding version 7: got %v, want a *VersionError of 7", err)
	}
	later := &commandpb.Command{Version: command.FirstVersion, SessionValues: &sqlpb.SessionValues{LegacyAlterTable: true},
		Body: &commandpb.Command_Abandon{Abandon: &commandpb.Abandon{}}}
	if _, err := command.Encode(later); !errors.Is(err, command.ErrMalformed) || command.LeastVersion(later) != 2 {
		t.Errorf("encoding a field of version 2 as version 1: %v", err)
	}
}

// TestEncodingIsDeterministic proves that equal commands have equal encodings, although they contain a map.
func TestEncodingIsDeterministic(t *testing.T) {
	c := &commandpb.Command{Version: 1, Body: &commandpb.Command_Bootstrap{Bootstrap: &commandpb.Bootstrap{
		Cluster: make([]byte, 16), Member: member(), Settings: map[string]string{}, Authority: authority(1), Execution: execution()}}}
	for name := range strings.SplitSeq("abcdefghijklmnop", "") {
		c.GetBootstrap().Settings[name] = name
	}
	first, err := command.Encode(c)
	if err != nil {
		t.Fatal(err)
	}
	for range 20 {
		if again, err := command.Encode(c); err != nil || !bytes.Equal(first, again) {
			t.Fatalf("another encoding differs (%v)", err)
		}
	}
}

// TestDecodeRefusesText proves that SQL which is not UTF-8 is not decoded.
func TestDecodeRefusesText(t *testing.T) {
	script := &commandpb.Script{Statements: []*sqlpb.Statement{{Sql: "select '?'"}}}
	data, err := command.Encode(&commandpb.Command{Version: 1, Body: &commandpb.Command_Script{Script: script}})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := command.Decode(bytes.Replace(data, []byte("?"), []byte("\xff"), 1)); !errors.Is(err, command.ErrMalformed) {
		t.Errorf("Decode returns %v", err)
	}
}

// encodeBoth returns the result of Encode, which must be that of package proto.
func encodeBoth(t *testing.T, c *commandpb.Command) []byte {
	t.Helper()
	got, err := command.Encode(c)
	want, wrong := proto.MarshalOptions{Deterministic: true}.Marshal(c)
	if err := errors.Join(err, wrong); err != nil || !bytes.Equal(got, want) {
		t.Fatalf("%v is encoded as %x, and by package proto as %x: %v", c, got, want, err)
	}
	return got
}

// FuzzDecode proves that decoding never panics, and that a decoded command can be encoded and decoded again.
func FuzzDecode(f *testing.F) {
	for _, c := range commands() {
		data, err := command.Encode(c)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(data)
		f.Add(data[:len(data)/2])
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		c, err := command.Decode(data)
		if err != nil {
			return
		}
		if d, err := command.Decode(encodeBoth(t, c)); err != nil || !proto.Equal(c, d) {
			t.Fatalf("%v became %v (%v)", c, d, err)
		}
	})
}
