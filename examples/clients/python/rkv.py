"""A small rkv client with endpoint failover. Keys and values are bytes."""

import grpc

import kv_pb2
import kv_pb2_grpc

CONNECT_TIMEOUT_S = 1
PAGE_KEYS = 1000
CHANNEL_OPTIONS = [("grpc.max_receive_message_length", 32 << 20)]
TRANSIENT = (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED)


class Client:
    """Calls raise grpc.RpcError, or ConnectionError if no endpoint is reachable."""

    def __init__(self, endpoints, timeout_s=5):
        self._channels = [grpc.insecure_channel(e, CHANNEL_OPTIONS) for e in endpoints]
        self._stubs = [kv_pb2_grpc.KvStub(channel) for channel in self._channels]
        self._timeout_s = timeout_s
        self._current = 0

    def get(self, key):
        """Returns the value, or None if the key does not exist."""
        request = kv_pb2.GetRequest(key=key)
        try:
            return self._call(lambda kv: kv.Get(request, self._timeout_s)).value
        except grpc.RpcError as error:
            if error.code() == grpc.StatusCode.NOT_FOUND:
                return None
            raise

    def put(self, key, value, **options):
        """Returns the new revision. Options are PutRequest fields, such as ttl_ms."""
        request = kv_pb2.PutRequest(key=key, value=value, **options)
        return self._call(lambda kv: kv.Put(request, self._timeout_s), is_write=True).revision

    def delete(self, key):
        """Returns whether the key existed."""
        request = kv_pb2.DeleteRequest(key=key)
        return self._call(lambda kv: kv.Delete(request, self._timeout_s), is_write=True).deleted

    def scan(self, prefix=b""):
        """Yields (key, value) pairs in key order."""
        request = kv_pb2.ScanRequest(prefix=prefix, limit=PAGE_KEYS)
        while True:
            replies = self._call(lambda kv: list(kv.Scan(request, self._timeout_s)))
            page = [(item.key, item.value) for reply in replies for item in reply.items]
            yield from page
            if len(page) < PAGE_KEYS:
                return
            request.after = page[-1][0]

    def close(self):
        for channel in self._channels:
            channel.close()

    def _call(self, rpc, is_write=False):
        failure = ConnectionError("no rkv endpoint is reachable")
        first, count = self._current, len(self._channels)
        for index in ((first + i) % count for i in range(count)):
            ready = grpc.channel_ready_future(self._channels[index])
            try:
                ready.result(CONNECT_TIMEOUT_S)
                self._current = index
                return rpc(self._stubs[index])
            except grpc.FutureTimeoutError:
                ready.cancel()
            except grpc.RpcError as error:
                if error.code() not in TRANSIENT:
                    raise
                self._current = (index + 1) % count
                if is_write and not _was_refused(error):
                    raise
                failure = error
        raise failure


def _was_refused(error):
    """Without the trailer, the connection broke and the write may have been applied."""
    trailers = dict(error.trailing_metadata() or ())
    return error.code() == grpc.StatusCode.UNAVAILABLE and "rkv-error-code" in trailers
