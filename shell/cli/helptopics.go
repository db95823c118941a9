package cli

// commandGroup is a part of the list of commands.
type commandGroup struct {
	title    string
	commands []command
}

func commandGroups() []commandGroup {
	return []commandGroup{
		{"Run a node", []command{startCommand(), initCommand(), demoCommand()}},
		{"Use the data", []command{
			loginCommand(), logoutCommand(), sqlCommand(), databaseCommand(), userCommand(), proxyCommand(),
		}},
		{"Watch the cluster", []command{
			statusCommand(), healthCommand(), incidentsCommand(),
			clusterCommand("nodes", "", 0, "list the members of the cluster"),
			clusterCommand("sessions", "", 0, "list the sessions of the cluster, what they execute, what they wait for, and who blocks them"),
			topCommand(),
			clusterCommand("verify", "", 0, "run a consistency check: compare the databases on all nodes"),
			benchCommand(),
		}},
		{"Change the cluster", []command{
			tokenCommand(),
			clusterCommand("promote", "ID|NAME", 1, "make a learner a voter"),
			clusterCommand("demote", "ID|NAME", 1, "make a voter a permanent learner"),
			clusterCommand("replace", "OLD NEW", 2, "remove a voter and promote a learner in its place, in one step"),
			clusterCommand("remove", "ID|NAME", 1, "remove a member permanently"),
			clusterCommand("transfer", "[ID|NAME]", 1, "transfer the leadership"),
			clusterCommand("set", "NAME=VALUE …", 64, "change settings of the cluster"),
			clusterCommand("cancel", "SESSION", 1, "end the statement or the transaction of a session"),
			clusterCommand("time", "[now]", 1, "compare the cluster's time with the nodes' clocks; time now sets it to the leader's clock", "now"),
			caCommand(), upgradeCommand(),
		}},
		{"Save and recover", []command{
			backupCommand(), restoreCommand(), archiveCommand(), dumpCommand(), inspectCommand(), recoverCommand(), migrateCommand(),
		}},
		{"About rsqld", []command{versionCommand(), completionCommand(), helpCommand()}},
	}
}

// examples contains typical uses of each command, without the name of the program.
var examples = map[string][]string{
	"start":      {"--data n1 --listen 127.0.0.1:4001", "--data n2 --listen 127.0.0.1:4002 --join 127.0.0.1:4001 --join-token @n1/join-token"},
	"init":       {"init db1.example.net:4001 --join-secret @join-secret"},
	"demo":       {"demo", "demo shop.sqlite", "demo 1 -- npm test"},
	"login":      {"login prod --addr db1.example.net:4001 --token @operator.token", "login --use staging"},
	"logout":     {"logout staging"},
	"sql":        {`sql -c "select count(*) from item"`, "sql --database shop", "sql --all-databases -f migration.sql --journal migration.log"},
	"database":   {"database create shop --max-size 1GiB", "database create trial --from shop", "database limit shop off", "database drop shop"},
	"user":       {"user add shop --database shop", "user token shop --ttl 90d", "user revoke shop"},
	"proxy":      {"proxy db1.example.net,db2.example.net,db3.example.net"},
	"status":     {"status", "status --may-stop db2"},
	"health":     {"health --ready db1.example.net:4001"},
	"nodes":      {"nodes"},
	"sessions":   {"sessions"},
	"top":        {"top --database shop", "top --since 5m --plans"},
	"verify":     {"verify"},
	"bench":      {"bench"},
	"token":      {"token --ttl 7d --learner", "token list"},
	"promote":    {"promote db4"},
	"demote":     {"demote db3"},
	"replace":    {"replace db3 db4"},
	"remove":     {"remove db3"},
	"incidents":  {"incidents", "incidents acknowledge 5c1e07aa"},
	"transfer":   {"transfer db2"},
	"set":        {"set cluster.leaders=db1,db2", "set databases.max_bytes=1GiB"},
	"cancel":     {"cancel 3fa85f64"},
	"time":       {"time", "time now"},
	"ca":         {"ca rotate", "ca rotate --finish"},
	"upgrade":    {"upgrade", "upgrade --back"},
	"backup":     {"backup --database shop shop.sqlite", "backup --all /mnt/backup/nightly --force"},
	"restore":    {"restore --database shop shop.sqlite", "restore --all /mnt/backup/nightly --keep-tokens"},
	"archive":    {"archive list file:///mnt/archive", "archive restore file:///mnt/archive --time 5m --into before"},
	"dump":       {"dump --database shop"},
	"inspect":    {"inspect n1"},
	"recover":    {"recover n1"},
	"migrate":    {"migrate --data n1"},
	"version":    {"version"},
	"completion": {"completion bash"},
	"help":       {"help database"},
}

// flagGroup contains the flags whose names begin with one of its prefixes, unless an earlier group has them.
type flagGroup struct {
	title    string
	prefixes []string
}

// flagGroups returns the groups of the flags of a command. Those without a group come first.
func flagGroups(c command) []flagGroup {
	if c.name != "start" {
		return []flagGroup{{"flags for the storage", []string{"archive-"}}, {"flags for the connection", []string{"addr", "cred", "token", "login"}}}
	}
	return []flagGroup{
		{"flags for the cluster", []string{"join", "learner", "election-", "set"}},
		{"flags for HTTP", []string{"http", "ready-"}},
		{"flags for the archive", []string{"archive"}},
		{"flags for messages", []string{"log-level", "log-format", "slow"}},
		{"flags for limits", []string{"log-", "disk-", "memory", "temp-", "changes-", "max-", "reader-", "transaction-"}},
	}
}
