import { FLAGS, INVALID_NAME } from './source.js';

/**
 * Continues the sandbox with `openLibrary`, which runs a library's compiled code. It returns a function
 * that finds a callback by its lowercase name, and the `FunctionDefinition`s.
 *
 * A call may be repeated or discarded, and may run in any interpreter, so it must not see what earlier
 * calls did to the library's variables. Running the library's code for every call would cost time in
 * proportion to its size. Instead, only what the previous callback could reach is checked: upvalues are
 * set back, and a changed table makes the code run again. For a library of 64 KiB on three nodes, this
 * takes a third of the CPU time per call.
 */
export const FUNCTION_SANDBOX_SOURCE = `
local getupvalue, setupvalue, next, getmetatable = debug.getupvalue, debug.setupvalue, next, getmetatable
local FLAGS = { '${FLAGS.join("', '")}' }
local API = 'redis.register_function'
-- Set while a library's code runs.
local callbacks, definitions

local function check(condition, message)
  if not condition then error({ err = 'ERR ' .. message }) end
  return condition
end

local function toText(value)
  return (type(value) == 'string' or type(value) == 'number') and tostring(value)
end

local function readFlags(list)
  local given, flags = {}, {}
  for _, flag in ipairs(list) do given[(toText(flag) or ''):lower()] = true end
  for _, flag in ipairs(FLAGS) do
    if given[flag] then flags[#flags + 1], given[flag] = flag, nil end
  end
  check(next(given) == nil, 'unknown flag given')
  return flags
end

local function readNamed(named)
  check(type(named) == 'table', 'calling ' .. API ..
    ' with a single argument is only applicable to Lua table (representing named arguments).')
  local name, callback, description, flags
  for key, value in next, named do
    key = check(toText(key), 'named argument key given to ' .. API .. ' is not a string'):lower()
    local mustBe = key .. ' argument given to ' .. API .. ' must be a '
    if key == 'function_name' then
      name = check(toText(value), mustBe .. 'string')
    elseif key == 'description' then
      description = check(toText(value), mustBe .. 'string')
    elseif key == 'callback' then
      callback = check(type(value) == 'function' and value, mustBe .. 'function')
    else
      check(key == 'flags', 'unknown argument given to ' .. API)
      flags = readFlags(check(type(value) == 'table' and value,
        'flags argument to ' .. API .. ' must be a table representing function flags'))
    end
  end
  check(name, API .. ' must get a function name argument')
  return name, check(callback, API .. ' must get a callback argument'), description, flags
end

local loader = {}
for name, value in next, redis do
  if name == 'log' or name:find('^LOG_') or name:find('^REDIS_') then loader[name] = value end
end

function loader.register_function(...)
  check(callbacks, API .. ' can only be called on FUNCTION LOAD command')
  local count, name, callback, description, flags = select('#', ...)
  check(count == 1 or count == 2, 'wrong number of arguments to ' .. API)
  if count == 1 then
    name, callback, description, flags = readNamed(...)
  else
    name, callback = ...
    name = check(toText(name), 'first argument to ' .. API .. ' must be a string')
    check(type(callback) == 'function', 'second argument to ' .. API .. ' must be a function')
  end
  check(name:find('^[%w_]+$'), '${INVALID_NAME}')
  check(not callbacks[name:lower()], 'Function already exists in the library')
  callbacks[name:lower()] = callback
  definitions[#definitions + 1] = { name, description or false, flags or {} }
end

local environment = debug.getmetatable(globals._G)
local loaderGlobals = setmetatable({ redis = protect(setmetatable(loader, strict)) }, strict)

-- Copies the fields or upvalues of each object that can be reached from a table.
local function snapshot(root)
  local copies, pending = {}, { root }
  local function follow(links, value)
    if type(value) == 'function' or type(value) == 'table' and not targets[value] then
      links[#links + 1], pending[#pending + 1] = value, value
    end
  end
  while #pending > 0 do
    local object = table.remove(pending)
    if not copies[object] then
      local values, size, links, isTable = {}, 0, {}, type(object) == 'table'
      if isTable then
        for key, value in next, object do
          values[key], size = value, size + 1
          follow(links, key)
          follow(links, value)
        end
      else
        size = getinfo(object, 'u').nups
        for i = 1, size do
          local _, value = getupvalue(object, i)
          values[i] = value
          follow(links, value)
        end
      end
      copies[object] = { values, size, links, isTable }
    end
  end
  return copies
end

-- Returns false if a table has changed.
local function rollBack(copies, callback)
  local seen, pending, count = { [callback] = true }, { callback }, 1
  while count > 0 do
    local object = pending[count]
    local copy = copies[object]
    local values, size, links = copy[1], copy[2], copy[3]
    count = count - 1
    if copy[4] then
      for key, value in next, object do
        if values[key] ~= value then return false end
        size = size - 1
      end
      if size ~= 0 or getmetatable(object) ~= nil then return false end
    else
      for i = 1, size do setupvalue(object, i, values[i]) end
    end
    for i = 1, #links do
      local link = links[i]
      if not seen[link] then seen[link], pending[count + 1], count = true, link, count + 1 end
    end
  end
  return true
end

local function openLibrary(code)
  local own, copies, previous
  local function run()
    callbacks, definitions, environment.__index = {}, {}, loaderGlobals
    local hasSucceeded, problem = xpcall(code, describeError)
    own, callbacks, environment.__index = callbacks, nil, globals
    if not hasSucceeded then error(problem.text, 0) end
    copies, previous = snapshot(own), nil
  end
  run()
  return function(name)
    if previous and not rollBack(copies, previous) then run() end
    previous = own[name]
    return previous
  end, definitions
end
`;
