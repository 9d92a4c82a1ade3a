/** The functions of the `redis` table. Its constants are defined in the sandbox. */

import { bulk, isErrorReply, type Reply } from '../../../api/reply.js';
import { formatDouble } from '../../../common/double.js';
import type { Invocation } from '../invocation.js';
import { pushReply, scriptError } from '../replies.js';
import { sha1Hex } from '../source.js';
import type { HostFunction, Library, LuaStack } from '../stack.js';

const NO_ARGUMENTS = scriptError(
  'ERR Please specify at least one argument for this redis lib call',
);
const BAD_ARGUMENT = scriptError('ERR Lua redis lib command arguments must be strings or integers');
const BAD_REPLY_ARGUMENT = 'ERR wrong number or type of arguments';

const LOG_NOTICE = 2;
const LOG_WARNING = 3;

const ARGUMENT_STEPS = 20;
const NUMBER_STEPS = 60;
/** A failing handler throws, and often captures a stack trace. */
const FAILED_CALL_STEPS = 1500;
const DIGEST_STEPS = 300;

function raise(lua: LuaStack, message: string): never {
  lua.pushRecord('err', `ERR ${message}`);
  return lua.raise();
}

function withTokens(lua: LuaStack, run: (tokens: Uint8Array[]) => Reply): Reply {
  const { top } = lua;
  if (top === 0) return NO_ARGUMENTS;
  lua.charge(top * ARGUMENT_STEPS);
  const tokens: Uint8Array[] = [];
  for (let i = 1; i <= top; i++) {
    const type = lua.type(i);
    if (type === 'string') tokens.push(lua.bytes(i));
    else if (type === 'number') {
      lua.charge(NUMBER_STEPS);
      // Lua's own conversion would round to 14 digits.
      tokens.push(bulk(formatDouble(lua.number(i) + 0)));
    } else return BAD_ARGUMENT;
  }
  lua.top = 0;
  return run(tokens);
}

const hasOneString = (lua: LuaStack): boolean => lua.top === 1 && lua.type(1) === 'string';

/** @param script - Returns the running script. */
export function redisLibrary(script: () => Invocation): Library {
  const caller =
    (onError: 'raise' | 'return'): HostFunction =>
    (lua) => {
      const invocation = script();
      const reply = withTokens(lua, (tokens) => invocation.call(tokens, lua.isResultUnused));
      pushReply(lua, reply, invocation.protocol);
      if (!isErrorReply(reply)) return 1;
      lua.charge(FAILED_CALL_STEPS);
      return onError === 'raise' || invocation.abandonedBy !== null ? lua.raise() : 1;
    };
  return {
    call: caller('raise'),
    pcall: caller('return'),
    status_reply: (lua) =>
      hasOneString(lua)
        ? lua.pushRecord('ok', lua.text(1))
        : lua.pushRecord('err', BAD_REPLY_ARGUMENT),
    error_reply(lua) {
      const text = hasOneString(lua) ? lua.text(1).replace(/^-/, '') : BAD_REPLY_ARGUMENT;
      return lua.pushRecord('err', text.includes(' ') ? text : `ERR ${text}`);
    },
    sha1hex(lua) {
      if (lua.top !== 1) raise(lua, 'wrong number of arguments');
      lua.charge(DIGEST_STEPS);
      return lua.push(sha1Hex(lua.isStringOrNumber(1) ? lua.bytes(1) : bulk('')));
    },
    setresp(lua) {
      if (lua.top !== 1) raise(lua, 'redis.setresp() requires one argument.');
      const protocol = lua.integer(1);
      if (protocol !== 2 && protocol !== 3) raise(lua, 'RESP version must be 2 or 3.');
      script().protocol = protocol;
      return 0;
    },
    acl_check_cmd(lua) {
      const isPermitted = withTokens(lua, (tokens) =>
        script().isKnownCommand(tokens) ? script().isPermitted(tokens) : null,
      );
      if (typeof isPermitted !== 'boolean')
        raise(lua, 'Invalid command passed to redis.acl_check_cmd()');
      return lua.push(isPermitted);
    },
    log(lua) {
      if (lua.top < 2) raise(lua, 'redis.log() requires two arguments or more.');
      if (lua.type(1) !== 'number') raise(lua, 'First argument must be a number (log level).');
      const level = lua.integer(1);
      if (level < 0 || level > LOG_WARNING) raise(lua, 'Invalid debug level.');
      // As with Redis's default `loglevel`.
      if (level < LOG_NOTICE) return 0;
      lua.charge(lua.top * ARGUMENT_STEPS);
      const words: string[] = [];
      for (let i = 2; i <= lua.top; i++) if (lua.isStringOrNumber(i)) words.push(lua.text(i));
      script().log(level === LOG_WARNING ? 'warn' : 'info', words.join(' '));
      return 0;
    },
    // Every write is replicated, whatever the script asks for.
    set_repl(lua) {
      if (lua.top !== 1) raise(lua, 'redis.set_repl() requires one argument.');
      return 0;
    },
    replicate_commands: (lua) => lua.push(true),
    // As in Redis outside a debugging session.
    breakpoint: (lua) => lua.push(false),
    debug: () => 0,
  };
}
