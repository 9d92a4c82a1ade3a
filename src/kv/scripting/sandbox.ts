import { FUNCTION_SANDBOX_SOURCE } from './function-sandbox.js';

/**
 * Lua code that builds the environment of scripts. A user's scripts share one interpreter, so
 * everything they can reach is behind an empty, read-only proxy table.
 *
 * Returns the table behind the globals, the error handler for scripts, and `openLibrary`.
 */
export const SANDBOX_SOURCE = `
local getinfo, type, error, tostring, rawget = debug.getinfo, type, error, tostring, rawget
local READ_ONLY = 'Attempt to modify a readonly table'
local targets = {}

local function protect(target)
  local proxy = setmetatable({}, {
    __index = target,
    __newindex = function() error(READ_ONLY, 2) end,
    __metatable = false,
  })
  targets[proxy] = target
  return proxy
end

-- Wraps a function that bypasses __newindex.
local function guard(write)
  return function(t, ...)
    if targets[t] then error(READ_ONLY, 2) end
    return write(t, ...)
  end
end

redis.LOG_DEBUG, redis.LOG_VERBOSE, redis.LOG_NOTICE, redis.LOG_WARNING = 0, 1, 2, 3
redis.REPL_NONE, redis.REPL_AOF, redis.REPL_SLAVE, redis.REPL_REPLICA, redis.REPL_ALL = 0, 1, 2, 2, 3
redis.REDIS_VERSION, redis.REDIS_VERSION_NUM = '7.4.0', 0x070400
cjson.null = cjson.decode('null')
table.insert = guard(table.insert)

local globals = { rawset = guard(rawset), os = protect({ clock = os.clock }) }
for name in ([[
  _VERSION assert error gcinfo getmetatable ipairs loadstring next pairs pcall rawequal select
  setmetatable tonumber tostring type unpack xpcall
]]):gmatch('%S+') do
  globals[name] = _G[name]
end
for name in ('bit cjson cmsgpack coroutine math redis string struct table'):gmatch('%S+') do
  globals[name] = protect(_G[name])
end

function globals.rawget(t, key)
  return rawget(targets[t] or t, key)
end

-- The other options would reconfigure the collector for later scripts.
function globals.collectgarbage(option, size)
  if option == nil or option == 'collect' or option == 'count' or option == 'step' then
    return collectgarbage(option, size)
  end
  return 0
end

-- Running the reader inside the parser would allow a use after free (CVE-2025-49844).
function globals.load(read, name)
  local chunks = {}
  for chunk in read do
    if chunk == '' then break end
    chunks[#chunks + 1] = chunk
  end
  return loadstring(table.concat(chunks), name or '=(load)')
end

getmetatable('').__metatable = protect({ __index = globals.string })
local strict = {
  __index = function(scope, name)
    -- Valkey's alias for whichever redis table this scope has.
    if name == 'server' and rawget(scope, 'redis') then return scope.redis end
    error("Script attempted to access nonexistent global variable '" .. tostring(name) .. "'", 2)
  end,
}
globals._G = protect(setmetatable(globals, strict))
setfenv(0, globals._G)

local function describeError(problem)
  local text = 'ERR unknown error'
  if type(problem) ~= 'table' then
    text = 'ERR ' .. tostring(problem)
  elseif type(rawget(problem, 'err')) == 'string' then
    text = problem.err
  end
  for level = 2, 8 do
    local frame = getinfo(level, 'Sl')
    if frame and frame.currentline > 0 and frame.source ~= '=sandbox' then
      return { text = text, position = frame.source .. ':' .. frame.currentline }
    end
  end
  return { text = text }
end
${FUNCTION_SANDBOX_SOURCE}
return globals, describeError, openLibrary
`;
