package main

import "fmt"

const (
	bankCustomers = 18_000
	// hotCustomers have nine tenths of the transactions.
	hotCustomers   = 1000
	openingBalance = 10_000
)

// smallBank has the five programs of SmallBank (Alomari et al., ICDE 2008) in equal parts.
var smallBank = application{
	tables: func(string) []string {
		return []string{
			"CREATE TABLE account(name VARCHAR(64) PRIMARY KEY, id INTEGER NOT NULL UNIQUE)",
			"CREATE TABLE savings(id INTEGER PRIMARY KEY, balance BIGINT NOT NULL)",
			"CREATE TABLE checking(id INTEGER PRIMARY KEY, balance BIGINT NOT NULL)",
			fill("account", bankCustomers, "'customer' || i, i"),
			fill("savings", bankCustomers, "i, %d", openingBalance),
			fill("checking", bankCustomers, "i, %d", openingBalance),
		}
	},
	operations: []func(*terminal) error{
		atBank("balance", func(v visit) { v.total("") }),
		atBank("deposit", func(v visit) { v.add("checking", v.customer, v.amount) }),
		atBank("save", func(v visit) {
			if change := v.amount - 50; v.balance("savings", "")+change >= 0 {
				v.add("savings", v.customer, change)
			}
		}),
		atBank("amalgamate", func(v visit) {
			to, all := v.find(v.other), v.total(v.lock)
			v.exec("UPDATE savings SET balance = 0 WHERE id = $1", v.customer)
			v.exec("UPDATE checking SET balance = 0 WHERE id = $1", v.customer)
			v.work["money"] -= all
			v.add("checking", to, all)
		}),
		atBank("check", func(v visit) {
			if v.total("") < v.amount {
				v.amount++ // the penalty
			}
			v.add("checking", v.customer, -v.amount)
		}),
	},
	conditions: func(acknowledged map[string]int) []condition {
		return []condition{{
			query: "SELECT CAST((SELECT sum(balance) FROM savings) + (SELECT sum(balance) FROM checking) AS BIGINT)",
			want:  2*bankCustomers*openingBalance + acknowledged["money"],
		}}
	},
}

// A visit is an attempt of a customer to run a program.
type visit struct {
	*attempt
	customer, amount int
	other, lock      string
}

func atBank(name string, program func(visit)) func(*terminal) error {
	return func(t *terminal) error {
		own := customerName(t)
		v := visit{amount: t.between(1, 100), other: customerName(t), lock: t.locking("FOR UPDATE")}
		return t.transact(name, func(a *attempt) {
			v.attempt = a
			v.customer = v.find(own)
			program(v)
		})
	}
}

func customerName(t *terminal) string {
	if t.between(1, 10) < 10 {
		return fmt.Sprint("customer", t.between(0, hotCustomers-1))
	}
	return fmt.Sprint("customer", t.between(hotCustomers, bankCustomers-1))
}

func (v visit) find(name string) int {
	return v.one("SELECT id FROM account WHERE name = $1", name).int(0)
}

func (v visit) balance(table, lock string) int {
	return v.one("SELECT balance FROM "+table+" WHERE id = $1"+lock, v.customer).int(0)
}

func (v visit) total(lock string) int {
	return v.balance("savings", lock) + v.balance("checking", lock)
}

func (v visit) add(table string, customer, amount int) {
	v.exec("UPDATE "+table+" SET balance = balance + $1 WHERE id = $2", amount, customer)
	v.work["money"] += amount
}
