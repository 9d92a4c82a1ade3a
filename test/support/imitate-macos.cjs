/**
 * A preload that makes Linux look like macOS to rkv and its tests: `process.platform` is `darwin`,
 * Linux's special files are missing, and 127.0.0.1 is the only IPv4 loopback address. Dependencies
 * still see Linux, so that their native modules load. Programs such as ps and sh remain Linux's.
 *
 * @see CONTRIBUTING.md#testing
 */
const fs = require('node:fs');
const { syncBuiltinESMExports } = require('node:module');
const net = require('node:net');

const LINUX_ONLY_PATH = /^\/(proc|sys|dev\/full|dev\/shm)(\/|$)/;
const PATH_FUNCTION =
  /^(access|exists|l?stat|statfs|open|readdir|readFile|readlink|writeFile)(Sync)?$/;
/** No interface has this address (RFC 5737), so binding it fails with EADDRNOTAVAIL. */
const UNASSIGNED_ADDRESS = '192.0.2.1';

function mapArguments(owner, name, map) {
  owner[name] = new Proxy(owner[name], {
    apply: (target, self, args) => Reflect.apply(target, self, args.map(map)),
  });
}

const hidePath = (arg, index) =>
  index === 0 && LINUX_ONLY_PATH.test(arg) ? `/missing${arg}` : arg;

const hideAddress = (option) => (arg) => {
  const isAlias = (host) => typeof host === 'string' && /^127\.(?!0\.0\.1$)/.test(host);
  if (isAlias(arg?.[option])) return { ...arg, [option]: UNASSIGNED_ADDRESS };
  return isAlias(arg) ? UNASSIGNED_ADDRESS : arg;
};

function platformForCaller() {
  const { prepareStackTrace, stackTraceLimit } = Error;
  Object.assign(Error, { prepareStackTrace: (_, frames) => frames, stackTraceLimit: 2 });
  const caller = new Error().stack[1]?.getFileName() ?? '';
  Object.assign(Error, { prepareStackTrace, stackTraceLimit });
  return /^node:|node_modules/.test(caller) ? 'linux' : 'darwin';
}

if (process.platform === 'linux') {
  for (const owner of [fs, fs.promises])
    for (const name of Object.keys(owner))
      if (PATH_FUNCTION.test(name)) mapArguments(owner, name, hidePath);
  mapArguments(net.Server.prototype, 'listen', hideAddress('host'));
  mapArguments(net, 'connect', hideAddress('localAddress'));
  syncBuiltinESMExports();
  Object.defineProperty(process, 'platform', { get: platformForCaller });
}
