// A template for ../recipe_clients.ts.
package main

import (
	"bufio"
	"database/sql"
	"fmt"
	"os"

	_ "github.com/go-sql-driver/mysql"
)

func main() {
	dsn := os.ExpandEnv("${DB_USER}:${DB_PASSWORD}@tcp(${DB_HOST}:${DB_PORT})/")
	RECIPE
	if err != nil {
		panic(err)
	}
	for statements := bufio.NewScanner(os.Stdin); statements.Scan(); {
		if _, err := db.Exec(statements.Text()); err != nil {
			fmt.Println(err)
		} else {
			fmt.Println("ok")
		}
	}
}
