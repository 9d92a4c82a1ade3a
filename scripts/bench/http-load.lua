-- A wrk script with the keys and values of `redis-benchmark -d 256 -r 100000`. Prints one JSON line.
-- Its arguments are the method, the path and optionally the body, in which KEY and VALUE are replaced.
local method, path, body

function init(args)
  method, path, body = args[1], args[2], args[3] and args[3]:gsub('VALUE', string.rep('x', 256))
  wrk.headers['Authorization'] = 'Bearer any'
end

function request()
  local key = string.format('key:%012d', math.random(0, 99999))
  return wrk.format(method, (path:gsub('KEY', key)), nil, body and (body:gsub('KEY', key)))
end

function done(summary, latency)
  local errors = 0
  for _, count in pairs(summary.errors) do errors = errors + count end
  print(string.format('{"requests":%d,"durationUs":%d,"errors":%d,"p50Us":%d,"p99Us":%d}',
    summary.requests, summary.duration, errors, latency:percentile(50), latency:percentile(99)))
end
