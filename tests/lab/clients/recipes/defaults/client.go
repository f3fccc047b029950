// The pool of database/sql, which repeats a first statement that it could not send.
package main

import (
	"bufio"
	"database/sql"
	"fmt"
	"os"
	"strings"

	_ "github.com/go-sql-driver/mysql"
)

func request(db *sql.DB, statements []string) error {
	if len(statements) == 1 {
		_, err := db.Exec(statements[0])
		return err
	}
	transaction, err := db.Begin()
	if err != nil {
		return err
	}
	defer transaction.Rollback()
	for _, statement := range statements[1 : len(statements)-1] {
		if _, err := transaction.Exec(statement); err != nil {
			return err
		}
	}
	return transaction.Commit()
}

func main() {
	db, err := sql.Open("mysql", os.ExpandEnv("${DB_USER}:${DB_PASSWORD}@tcp(${DB_HOST}:${DB_PORT})/"))
	if err != nil {
		panic(err)
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		go func(fields []string) {
			if err := request(db, fields[1:]); err != nil {
				fmt.Println(fields[0], err)
			} else {
				fmt.Println(fields[0], "ok")
			}
		}(strings.Split(lines.Text(), ";"))
	}
}
