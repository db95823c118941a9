package sqlite

// The results of an authorizer.
const (
	AuthorizerOK AuthorizerReturnCode = iota
	AuthorizerDeny
	AuthorizerIgnore
)

// The operations that an authorizer reports (https://sqlite.org/c3ref/c_alter_table.html).
const (
	AuthCreateIndex AuthorizerActionCode = iota + 1
	AuthCreateTable
	AuthCreateTempIndex
	AuthCreateTempTable
	AuthCreateTempTrigger
	AuthCreateTempView
	AuthCreateTrigger
	AuthCreateView
	AuthDelete
	AuthDropIndex
	AuthDropTable
	AuthDropTempIndex
	AuthDropTempTable
	AuthDropTempTrigger
	AuthDropTempView
	AuthDropTrigger
	AuthDropView
	AuthInsert
	AuthPragma
	AuthRead
	AuthSelect
	AuthTransaction
	AuthUpdate
	AuthAttach
	AuthDetach
	AuthAlterTable
	AuthReindex
	AuthAnalyze
	AuthCreateVTable
	AuthDropVTable
	AuthFunction
	AuthSavepoint
	AuthRecursive
)
