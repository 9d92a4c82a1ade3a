"""Usage: demo.py HOST:PORT..."""

import sys

from rkv import Client

client = Client(sys.argv[1:])
client.put(b"demo/a", b"apple")
client.put(b"demo/b", b"banana")
print("get", client.get(b"demo/a").decode())
for key, value in client.scan(b"demo/"):
    print("scan", key.decode(), value.decode())
if client.delete(b"demo/a") and client.get(b"demo/a") is None:
    print("deleted")
