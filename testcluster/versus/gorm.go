package main

import (
	"fmt"
	"slices"
)

const posts = 2000 // at first; there are as many users, and two comments on each

// gorm has statements in the forms that the ORM of that name sends. It locks no rows, so READ COMMITTED loses updates.
var gorm = application{
	tables: func(serialKey string) []string {
		model := "id " + serialKey + ", updated_at BIGINT, deleted_at BIGINT, "
		return []string{
			"CREATE TABLE users(" + model + "name TEXT)",
			"CREATE TABLE posts(" + model + "user_id BIGINT, body TEXT, edits INT, replies INT, views INT)",
			"CREATE TABLE comments(" + model + "post_id BIGINT, body TEXT)",
			"CREATE INDEX comments_post ON comments(post_id, id)",
			fill("users(name)", posts, "%s", filler(12)),
			fill("posts(user_id, body, edits, replies, views)", posts, "i + 1, %s, 0, 0, 0", filler(200)),
			fill("comments(post_id, body)", 2*posts, "i %% %d + 1, %s", posts, filler(50)),
		}
	},
	operations: slices.Concat(cards(3, createPost), cards(4, editPost), cards(4, reply), cards(5, showPost),
		cards(2, renameUser), cards(2, countView)),
	conditions: func(acknowledged map[string]int) []condition {
		return []condition{
			{query: "SELECT count(*) FROM posts", want: posts + acknowledged["posts"]},
			{query: "SELECT count(*) FROM comments", want: 2*posts + acknowledged["posts"] + acknowledged["replies"]},
			{query: "SELECT sum(edits) FROM posts", want: acknowledged["edits"], isolated: true},
			{query: "SELECT sum(replies) FROM posts", want: acknowledged["replies"], isolated: true},
			{query: "SELECT sum(views) FROM posts", want: acknowledged["view"], isolated: true},
		}
	},
}

// The columns of a post.
const (
	postUser = 3 + iota
	_
	postEdits
	postReplies
	postViews
)

func (t *terminal) somePost() int { return t.skewed(63, 1, posts) }

// first is the method First.
func first(a *attempt, table string, id int) record {
	const query = `SELECT * FROM %q WHERE %[1]q."id" = $1 AND %[1]q."deleted_at" IS NULL ORDER BY %[1]q."id" LIMIT 1`
	return a.one(fmt.Sprintf(query, table), id)
}

// createPost is Create with an association.
func createPost(t *terminal) error {
	user, body, comment := t.between(1, posts), t.letters(100, 300), t.letters(20, 80)
	return t.transact("create", func(a *attempt) {
		id := a.one(`INSERT INTO "posts" ("updated_at","user_id","body","edits","replies","views") `+
			`VALUES ($1,$2,$3,0,0,0) RETURNING "id"`, now(), user, body).int(0)
		a.one(`INSERT INTO "comments" ("updated_at","post_id","body") VALUES ($1,$2,$3) `+
			`ON CONFLICT ("id") DO UPDATE SET "post_id"="excluded"."post_id" RETURNING "id"`, now(), id, comment)
		a.work["posts"]++
	})
}

// editPost is First and Save, which writes all columns.
func editPost(t *terminal) error {
	id, body := t.somePost(), t.letters(100, 300)
	return t.transact("edit", func(a *attempt) {
		p := first(a, "posts", id)
		a.exec(`UPDATE "posts" SET "updated_at"=$1,"user_id"=$2,"body"=$3,"edits"=$4,"replies"=$5,"views"=$6 `+
			`WHERE "posts"."deleted_at" IS NULL AND "id" = $7`,
			now(), p.int(postUser), body, p.int(postEdits)+1, p.int(postReplies), p.int(postViews), id)
		a.work["edits"]++
	})
}

// reply is First for a user and a post, Create, and Update with an expression.
func reply(t *terminal) error {
	id, user, body := t.somePost(), t.between(1, posts), t.letters(20, 80)
	return t.transact("reply", func(a *attempt) {
		first(a, "users", user)
		first(a, "posts", id)
		a.one(`INSERT INTO "comments" ("updated_at","post_id","body") VALUES ($1,$2,$3) RETURNING "id"`,
			now(), id, body)
		a.exec(`UPDATE "posts" SET "replies"=replies + 1,"updated_at"=$1 `+
			`WHERE "posts"."deleted_at" IS NULL AND "id" = $2`, now(), id)
		a.work["replies"]++
	})
}

// showPost is First with two Preloads. It only reads.
func showPost(t *terminal) error {
	id := t.somePost()
	return t.transact("show", func(a *attempt) {
		first(a, "users", first(a, "posts", id).int(postUser))
		a.all(`SELECT * FROM "comments" WHERE "comments"."post_id" = $1 AND "comments"."deleted_at" IS NULL LIMIT 10`,
			id)
	})
}

// renameUser is Update, in gorm's default transaction.
func renameUser(t *terminal) error {
	id, name := t.between(1, posts), t.letters(8, 16)
	return t.transact("rename", func(a *attempt) {
		a.exec(`UPDATE "users" SET "name"=$1,"updated_at"=$2 WHERE "users"."deleted_at" IS NULL AND "id" = $3`,
			name, now(), id)
	})
}

// countView is Exec, outside of a transaction.
func countView(t *terminal) error {
	return t.write("view", "UPDATE posts SET views = views + 1 WHERE id = $1", t.somePost())
}
