// Usage: demo HOST:PORT...
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"example.com/rkv"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	ctx := context.Background()
	client, err := rkv.Dial(os.Args[1:]...)
	check(err)
	defer client.Close()

	check(client.Put(ctx, []byte("demo/a"), []byte("apple")))
	check(client.Put(ctx, []byte("demo/b"), []byte("banana")))
	value, _, err := client.Get(ctx, []byte("demo/a"))
	check(err)
	fmt.Printf("get %s\n", value)
	check(client.Scan(ctx, []byte("demo/"), func(key, value []byte) {
		fmt.Printf("scan %s %s\n", key, value)
	}))
	deleted, err := client.Delete(ctx, []byte("demo/a"))
	check(err)
	_, found, err := client.Get(ctx, []byte("demo/a"))
	check(err)
	if deleted && !found {
		fmt.Println("deleted")
	}
}
