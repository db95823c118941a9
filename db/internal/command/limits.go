package command

import (
	"cmp"
	"fmt"
	"math"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// Limits of one command.
const (
	// MaxBytes is the maximum size of an encoded command, which equals the maximum of the setting log.max_entry.
	MaxBytes = 64 << 20
	// MaxStatements is the maximum number of statements in a Script, each of which may contain several SQL statements,
	// and of steps in a Transaction.
	MaxStatements = 100_000
	// MaxNameBytes bounds the names and addresses of members, and the names and values of settings.
	MaxNameBytes = 1024
	// MaxKeyBytes bounds the public key of a member in PKIX DER.
	MaxKeyBytes = 4096
	// MaxCertificateBytes bounds the certificate of an authority in DER.
	MaxCertificateBytes = 4096
	// MaxSettings is the maximum number of settings in a Bootstrap or a ChangeSettings.
	MaxSettings = 256
)

// Lengths of the identifiers in a command, in bytes.
const (
	SessionBytes  = 16
	ClusterBytes  = 16
	TokenIDBytes  = 8
	TokenKeyBytes = 32
	VerifyIDBytes = 8
	// FingerprintBytes is the length of the fingerprint of an execution version.
	FingerprintBytes = 32
	// RequestBytes is the length of Authority.request.
	RequestBytes = 16
	// UploadHashBytes is the length of a SHA-256.
	UploadHashBytes = 32
	// UserTokenHashBytes is the length of a SHA-256.
	UserTokenHashBytes = 32
)

// check returns an error if the structure of c is invalid. It checks the version first, because other versions may have
// another structure.
func check(c *commandpb.Command) error {
	if c == nil {
		return fmt.Errorf("%w: no command", ErrMalformed)
	}
	if c.Version == 0 || c.Version > Version {
		return &VersionError{Version: c.Version}
	}
	if least := LeastVersion(c); c.Version < least {
		return fmt.Errorf("%w: it has version %d and a field of version %d", ErrMalformed, c.Version, least)
	}
	if len(c.Session) != 0 && len(c.Session) != SessionBytes {
		return length("session", len(c.Session), SessionBytes)
	}
	if c.Database != 0 && !changesOneDatabase(c) {
		return fmt.Errorf("%w: it names database %d and concerns the whole cluster", ErrMalformed, c.Database)
	}
	if c.Rehearsed != nil && c.GetScript() == nil && c.GetTransaction() == nil {
		return fmt.Errorf("%w: it is rehearsed and contains no SQL", ErrMalformed)
	}
	switch body := c.Body.(type) {
	case *commandpb.Command_Script:
		return checkScript(body.Script)
	case *commandpb.Command_CreateDatabase:
		return cmp.Or(checkDatabaseName(body.CreateDatabase.GetName()), checkMaxBytes(body.CreateDatabase.GetMaxBytes()))
	case *commandpb.Command_DropDatabase:
		return checkDatabaseName(body.DropDatabase.GetName())
	case *commandpb.Command_FinishDatabase:
		f := body.FinishDatabase
		return cmp.Or(checkSettings(map[string]string{f.GetName(): f.GetForeignKeys()}), checkSettings(f.GetSettings()))
	case *commandpb.Command_SetPredecessors:
		return checkPredecessors(body.SetPredecessors.GetCertificates())
	case *commandpb.Command_LimitDatabase:
		return checkMaxBytes(body.LimitDatabase.GetMaxBytes())
	case *commandpb.Command_Bootstrap:
		return checkBootstrap(body.Bootstrap)
	case *commandpb.Command_MintToken:
		return checkToken(body.MintToken)
	case *commandpb.Command_RevokeToken:
		return checkLength("token id", body.RevokeToken.GetId(), TokenIDBytes)
	case *commandpb.Command_UseToken:
		return checkUse(body.UseToken)
	case *commandpb.Command_SetMember:
		return checkMember(body.SetMember.GetMember())
	case *commandpb.Command_Verify:
		return checkLength("id of a verification", body.Verify.GetId(), VerifyIDBytes)
	case *commandpb.Command_ChangeSettings:
		return checkSettings(body.ChangeSettings.GetSettings())
	case *commandpb.Command_Transaction:
		return checkTransaction(body.Transaction)
	case *commandpb.Command_UploadPart:
		return checkUploadPart(body.UploadPart)
	case *commandpb.Command_DropUpload, *commandpb.Command_Restore, *commandpb.Command_SetTime, *commandpb.Command_ResetDatabase:
		return nil
	case *commandpb.Command_SetUser:
		return checkUser(body.SetUser)
	case *commandpb.Command_Recover:
		return checkRecover(body.Recover)
	case *commandpb.Command_SetExecution:
		return checkExecution(body.SetExecution.GetExecution())
	case *commandpb.Command_TrustAuthority:
		return checkAuthority(body.TrustAuthority.GetAuthority(), RequestBytes)
	case *commandpb.Command_RetireAuthority:
		return checkSuccessor(body.RetireAuthority.GetSuccessor())
	case *commandpb.Command_Verdict:
		if body.Verdict.GetIndex() == 0 || len(body.Verdict.GetReplacement()) == 0 {
			return fmt.Errorf("%w: the verdict has no entry or no replacement", ErrMalformed)
		}
		return nil
	case *commandpb.Command_Failure:
		if body.Failure.GetExtended() <= 0 {
			return fmt.Errorf("%w: the failure has no code", ErrMalformed)
		}
		return nil
	case *commandpb.Command_Abandon:
		if len(c.Session) == 0 || c.Seq == 0 {
			return fmt.Errorf("%w: the write to abandon has no session or no number", ErrMalformed)
		}
		return nil
	}
	return fmt.Errorf("%w: it has no body of version %d", ErrMalformed, c.Version)
}

// changesOneDatabase reports whether the body of a command may name a database.
func changesOneDatabase(c *commandpb.Command) bool {
	switch c.Body.(type) {
	case *commandpb.Command_Script, *commandpb.Command_Transaction, *commandpb.Command_Abandon,
		*commandpb.Command_UploadPart, *commandpb.Command_DropUpload, *commandpb.Command_Restore,
		*commandpb.Command_Verdict, *commandpb.Command_Failure:
		return true
	}
	return false
}

func checkDatabaseName(name string) error {
	if len(name) > MaxNameBytes {
		return tooLarge("bytes of a database's name", len(name), MaxNameBytes)
	}
	return nil
}

func checkMaxBytes(bytes int64) error {
	if bytes < 0 {
		return fmt.Errorf("%w: %d is not a size", ErrMalformed, bytes)
	}
	return nil
}

func checkLength(what string, b []byte, want int) error {
	if len(b) != want {
		return length(what, len(b), want)
	}
	return nil
}

func checkSuccessor(number uint64) error {
	if number < 2 {
		return fmt.Errorf("%w: authority %d has no predecessor to retire", ErrMalformed, number)
	}
	return nil
}

func checkScript(s *commandpb.Script) error {
	if len(s.GetStatements()) > MaxStatements {
		return tooLarge("statements", len(s.GetStatements()), MaxStatements)
	}
	for i, statement := range s.GetStatements() {
		if statement == nil {
			return fmt.Errorf("%w: statement %d is missing", ErrMalformed, i)
		}
	}
	return nil
}

func checkTransaction(t *commandpb.Transaction) error {
	if len(t.GetSteps()) > MaxStatements {
		return tooLarge("steps of a transaction", len(t.GetSteps()), MaxStatements)
	}
	for i, step := range t.GetSteps() {
		switch kind := step.GetKind().(type) {
		case *commandpb.Step_Statement:
			if kind.Statement == nil {
				return fmt.Errorf("%w: the statement of step %d is missing", ErrMalformed, i)
			}
		case nil:
			return fmt.Errorf("%w: step %d has an unknown kind", ErrMalformed, i)
		}
	}
	return nil
}

func checkBootstrap(b *commandpb.Bootstrap) error {
	err := cmp.Or(checkLength("cluster id", b.GetCluster(), ClusterBytes), checkSettings(b.GetSettings()))
	if err == nil && b.Token != nil {
		err = checkToken(b.Token)
	}
	return cmp.Or(err, checkMember(b.GetMember()), checkExecution(b.GetExecution()), checkAuthority(b.GetAuthority(), 0))
}

func checkExecution(e *sqlpb.Execution) error {
	if e.GetVersion() == 0 {
		return fmt.Errorf("%w: the execution version is missing", ErrMalformed)
	}
	return checkLength("fingerprint of an execution version", e.Fingerprint, FingerprintBytes)
}

// checkAuthority checks an authority. request is the required length of its request id, which the first authority does
// not have.
func checkAuthority(a *commandpb.Authority, request int) error {
	switch {
	case len(a.GetCertificate()) == 0:
		return fmt.Errorf("%w: the authority's certificate is missing", ErrMalformed)
	case max(len(a.Certificate), len(a.Bridge)) > MaxCertificateBytes:
		return tooLarge("bytes of an authority's certificate", max(len(a.Certificate), len(a.Bridge)), MaxCertificateBytes)
	case len(a.Request) != request:
		return length("request for an authority", len(a.Request), request)
	case (a.Number == 1) != (request == 0) || a.Number == 0:
		return fmt.Errorf("%w: %d is not a valid number for this authority", ErrMalformed, a.Number)
	}
	return nil
}

func checkPredecessors(certificates [][]byte) error {
	const most = 256
	if len(certificates) > most {
		return tooLarge("certificates of predecessors", len(certificates), most)
	}
	for _, der := range certificates {
		if len(der) > MaxCertificateBytes {
			return tooLarge("bytes of a predecessor's certificate", len(der), MaxCertificateBytes)
		}
	}
	return nil
}

func checkRecover(r *commandpb.Recover) error {
	switch n := len(r.GetEpoch()); {
	case n == 0:
		return fmt.Errorf("%w: no epoch", ErrMalformed)
	case n > MaxNameBytes:
		return tooLarge("bytes of an epoch", n, MaxNameBytes)
	}
	return checkMember(r.Survivor)
}

func checkSettings(settings map[string]string) error {
	if len(settings) > MaxSettings {
		return tooLarge("settings", len(settings), MaxSettings)
	}
	for name, value := range settings {
		if max(len(name), len(value)) > MaxNameBytes {
			return tooLarge("bytes of a setting", max(len(name), len(value)), MaxNameBytes)
		}
	}
	return nil
}

func checkToken(t *commandpb.MintToken) error {
	if err := cmp.Or(checkLength("token id", t.GetId(), TokenIDBytes), checkLength("token key", t.GetKey(), TokenKeyBytes)); err != nil {
		return err
	}
	if len(t.Maker) > MaxNameBytes {
		return tooLarge("bytes of the name of a token's creator", len(t.Maker), MaxNameBytes)
	}
	return nil
}

func checkUse(u *commandpb.UseToken) error {
	if n := len(u.GetId()); n != 0 && n != TokenIDBytes {
		return length("token id", n, TokenIDBytes)
	}
	return checkMember(u.Member)
}

func checkUploadPart(p *commandpb.UploadPart) error {
	content := uint64(len(p.GetContent()))
	switch {
	case len(p.GetSha256()) != UploadHashBytes:
		return length("hash of a file", len(p.GetSha256()), UploadHashBytes)
	case p.Size > math.MaxInt64 || p.Offset > p.Size || content == 0 || content > p.Size-p.Offset:
		return fmt.Errorf("%w: %d bytes at %d are not part of a file of %d bytes", ErrMalformed, content, p.Offset, p.Size)
	}
	return nil
}

func checkUser(s *commandpb.SetUser) error {
	u := s.GetUser()
	changes := s.GetAction() == commandpb.SetUser_ACTION_CREATE || s.GetAction() == commandpb.SetUser_ACTION_CHANGE
	switch {
	case s.GetAction() == commandpb.SetUser_ACTION_UNSPECIFIED || commandpb.SetUser_Action_name[int32(s.Action)] == "":
		return fmt.Errorf("%w: the action for the user is missing or unknown", ErrMalformed)
	case u.GetName() == "":
		return fmt.Errorf("%w: the user has no name", ErrMalformed)
	case len(u.Name) > MaxNameBytes:
		return tooLarge("bytes of a user's name", len(u.Name), MaxNameBytes)
	case len(u.Database) > MaxNameBytes:
		return checkDatabaseName(u.Database)
	case changes && u.Role > 3:
		return fmt.Errorf("%w: %d is not a role", ErrMalformed, u.Role)
	case s.Token == nil:
		return nil
	case len(s.Token.Hash) != UserTokenHashBytes:
		return length("hash of a user's token", len(s.Token.Hash), UserTokenHashBytes)
	case len(s.Token.Label) > MaxNameBytes:
		return tooLarge("bytes of a token's label", len(s.Token.Label), MaxNameBytes)
	case s.Token.Role > 3:
		return fmt.Errorf("%w: %d is not a role", ErrMalformed, s.Token.Role)
	}
	return nil
}

func checkMember(m *commandpb.Member) error {
	if m == nil {
		return fmt.Errorf("%w: the member is missing", ErrMalformed)
	}
	if n := max(len(m.Name), len(m.Address)); n > MaxNameBytes {
		return tooLarge("bytes of a member's name or address", n, MaxNameBytes)
	}
	if len(m.PublicKey) > MaxKeyBytes {
		return tooLarge("bytes of a member's public key", len(m.PublicKey), MaxKeyBytes)
	}
	return nil
}

func length(what string, got, want int) error {
	return fmt.Errorf("%w: its %s has %d bytes instead of %d", ErrMalformed, what, got, want)
}

func tooLarge(what string, got, limit int) error {
	return fmt.Errorf("%w: %d %s, the limit is %d", ErrTooLarge, got, what, limit)
}
