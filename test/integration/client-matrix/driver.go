// Drives go-redis. See client-matrix.test.ts for the protocol.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"strings"

	"github.com/redis/go-redis/v9"
)

func connect(mode string, ports []string) redis.UniversalClient {
	ca, err := os.ReadFile(os.Getenv("CA_FILE"))
	if err != nil {
		panic(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	options := redis.UniversalOptions{
		Username:  "app",
		Password:  os.Getenv("PASSWORD"),
		TLSConfig: &tls.Config{RootCAs: roots},
		DB:        1,
	}
	for _, port := range ports {
		options.Addrs = append(options.Addrs, "127.0.0.1:"+port)
	}
	switch mode {
	case "cluster":
		return redis.NewClusterClient(options.Cluster())
	case "sentinel":
		options.MasterName = "mymaster"
		options.SentinelUsername, options.SentinelPassword = options.Username, options.Password
		return redis.NewFailoverClient(options.Failover())
	default:
		return redis.NewClient(options.Simple())
	}
}

func run(client redis.UniversalClient, verb string, keys []string) (replies []any, err error) {
	ctx := context.Background()
	_, isCluster := client.(*redis.ClusterClient)
	if verb == "read" {
		if !isCluster {
			return client.MGet(ctx, keys...).Result()
		}
		for _, key := range keys {
			value, err := client.Get(ctx, key).Result()
			if err != nil {
				return nil, err
			}
			replies = append(replies, value)
		}
		return replies, nil
	}
	pipeline := client.TxPipeline()
	if isCluster {
		pipeline = client.Pipeline()
	}
	for _, key := range keys {
		pipeline.Set(ctx, key, key, 0)
	}
	_, err = pipeline.Exec(ctx)
	return []any{"OK"}, err
}

func main() {
	client := connect(os.Args[1], os.Args[2:])
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		words := strings.Fields(input.Text())
		if replies, err := run(client, words[0], words[1:]); err != nil {
			fmt.Printf("%q\n", err)
		} else {
			fmt.Println(replies...)
		}
	}
}
