// Package rkv is a small rkv client with endpoint failover.
package rkv

import (
	"context"
	"io"
	"sync/atomic"
	"time"

	pb "example.com/rkv/rkvpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
)

const (
	attemptTimeout = 5 * time.Second
	pageKeys       = 1000
)

// Client is safe for concurrent use. Its errors are gRPC statuses.
type Client struct {
	conns   []*grpc.ClientConn
	current atomic.Int32
}

// Dial returns a client for the given host:port addresses. It connects in the background.
func Dial(endpoints ...string) (*Client, error) {
	c := &Client{}
	for _, endpoint := range endpoints {
		conn, err := grpc.Dial(endpoint, grpc.WithInsecure(),
			grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(32<<20)))
		if err != nil {
			c.Close()
			return nil, err
		}
		c.conns = append(c.conns, conn)
	}
	return c, nil
}

// Close closes all connections.
func (c *Client) Close() {
	for _, conn := range c.conns {
		conn.Close()
	}
}

// Get returns a key's value and whether the key exists.
func (c *Client) Get(ctx context.Context, key []byte) (value []byte, found bool, err error) {
	err = c.call(ctx, false, func(ctx context.Context, kv pb.KvClient, opts ...grpc.CallOption) error {
		reply, err := kv.Get(ctx, &pb.GetRequest{Key: key}, opts...)
		value = reply.GetValue()
		return err
	})
	if status.Code(err) == codes.NotFound {
		return nil, false, nil
	}
	return value, err == nil, err
}

// Put sets a key's value.
func (c *Client) Put(ctx context.Context, key, value []byte) error {
	return c.call(ctx, true, func(ctx context.Context, kv pb.KvClient, opts ...grpc.CallOption) error {
		_, err := kv.Put(ctx, &pb.PutRequest{Key: key, Value: value}, opts...)
		return err
	})
}

// Delete removes a key and returns whether it existed.
func (c *Client) Delete(ctx context.Context, key []byte) (deleted bool, err error) {
	err = c.call(ctx, true, func(ctx context.Context, kv pb.KvClient, opts ...grpc.CallOption) error {
		reply, err := kv.Delete(ctx, &pb.DeleteRequest{Key: key}, opts...)
		deleted = reply.GetDeleted()
		return err
	})
	return deleted, err
}

// Scan calls visit for each key with the prefix, in key order.
func (c *Client) Scan(ctx context.Context, prefix []byte, visit func(key, value []byte)) error {
	request := &pb.ScanRequest{Prefix: prefix, Limit: pageKeys}
	for {
		var page []*pb.ScanItem
		err := c.call(ctx, false, func(ctx context.Context, kv pb.KvClient, opts ...grpc.CallOption) error {
			page = nil
			stream, err := kv.Scan(ctx, request, opts...)
			for err == nil {
				var reply *pb.ScanReply
				reply, err = stream.Recv()
				page = append(page, reply.GetItems()...)
			}
			return err
		})
		if err != io.EOF {
			return err
		}
		for _, item := range page {
			visit(item.Key, item.Value)
		}
		if len(page) < pageKeys {
			return nil
		}
		request.After = page[len(page)-1].Key
	}
}

type attempt func(context.Context, pb.KvClient, ...grpc.CallOption) error

func (c *Client) call(ctx context.Context, isWrite bool, rpc attempt) error {
	err := status.Error(codes.InvalidArgument, "no rkv endpoints were given")
	first := int(c.current.Load())
	for i := range c.conns {
		index := (first + i) % len(c.conns)
		var server peer.Peer
		var trailer metadata.MD
		attemptCtx, cancel := context.WithTimeout(ctx, attemptTimeout)
		err = rpc(attemptCtx, pb.NewKvClient(c.conns[index]), grpc.Peer(&server), grpc.Trailer(&trailer))
		cancel()
		code := status.Code(err)
		if code != codes.Unavailable && code != codes.DeadlineExceeded {
			break
		}
		c.current.Store(int32(index + 1))
		// A write that was sent, and that the node did not refuse, may have been applied.
		sent := server.Addr != nil
		refused := code == codes.Unavailable && len(trailer.Get("rkv-error-code")) > 0
		if ctx.Err() != nil || (isWrite && sent && !refused) {
			break
		}
	}
	return err
}
