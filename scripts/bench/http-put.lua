-- A wrk script with the load of `redis-benchmark -t set -d 256 -r 100000`. Prints one JSON line.
local value = string.rep('x', 256)

function request()
  return wrk.format('PUT', string.format('/v1/kv/key:%012d', math.random(0, 99999)), nil, value)
end

function done(summary, latency)
  local errors = 0
  for _, count in pairs(summary.errors) do errors = errors + count end
  print(string.format('{"requests":%d,"durationUs":%d,"errors":%d,"p50Us":%d,"p99Us":%d}',
    summary.requests, summary.duration, errors, latency:percentile(50), latency:percentile(99)))
end
