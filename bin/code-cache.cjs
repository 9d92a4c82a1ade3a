// @ts-check
// Loads a CommonJS bundle through V8's code cache. `module.enableCompileCache` omits the functions
// that are compiled on first use, which are most of them.
const fs = require('node:fs');
const { createRequire } = require('node:module');
const { dirname } = require('node:path');
const { Script } = require('node:vm');
const { crc32 } = require('node:zlib');

const CHECKSUM_BYTES = 4;

/** Windows has no user IDs or modes. The cache is in the user's profile, which is private. */
const IS_WINDOWS = process.platform === 'win32';

/**
 * The cache is executable code, so no other user may be able to change it.
 *
 * @param {import('node:fs').Stats} stats
 */
const isPrivate = ({ uid, mode }) =>
  IS_WINDOWS || (uid === process.geteuid?.() && (mode & 0o022) === 0);

/** @type {(file: string, seed: number) => Buffer | undefined} */
function readCache(file, seed) {
  let fd;
  try {
    // Opening a FIFO would block.
    fd = fs.openSync(file, fs.constants.O_RDONLY | fs.constants.O_NONBLOCK);
    const stats = fs.fstatSync(fd);
    if (!stats.isFile() || !isPrivate(stats)) return undefined;
    const bytes = fs.readFileSync(fd);
    const data = bytes.subarray(CHECKSUM_BYTES);
    return bytes.readUInt32LE() === crc32(data, seed) ? data : undefined;
  } catch {
    return undefined;
  } finally {
    if (fd !== undefined) fs.closeSync(fd);
  }
}

/**
 * Refuses to build on another user's directory: under sudo, HOME may still be the caller's.
 *
 * @type {(dir: string) => boolean}
 */
function ensureOwnDirectory(dir) {
  const stats = fs.statSync(dir, { throwIfNoEntry: false });
  if (stats !== undefined) return IS_WINDOWS || stats.uid === process.geteuid?.();
  if (!ensureOwnDirectory(dirname(dir))) return false;
  fs.mkdirSync(dir, 0o700);
  return true;
}

/** @type {(file: string, seed: number, script: import('node:vm').Script) => void} */
function writeCache(file, seed, script) {
  const temporary = `${file}.${process.pid}`;
  try {
    if (!ensureOwnDirectory(dirname(file))) return;
    // Opened first, so that a read-only file system does not pay for the serialization.
    const fd = fs.openSync(temporary, 'wx', 0o600);
    try {
      const data = script.createCachedData();
      const checksum = Buffer.alloc(CHECKSUM_BYTES);
      checksum.writeUInt32LE(crc32(data, seed));
      fs.writeFileSync(fd, Buffer.concat([checksum, data]));
      fs.renameSync(temporary, file);
    } finally {
      fs.closeSync(fd);
      fs.rmSync(temporary, { force: true });
    }
  } catch {
    // The next run compiles from source again.
  }
}

/**
 * Runs the CommonJS file `filename`, which must not use `import()`. An unusable `cacheFile` is
 * ignored.
 *
 * @param {string} filename
 * @param {string} cacheFile
 * @returns The module's `exports`, and `save`, which replaces an unusable cache with everything
 *   compiled so far. It never throws.
 */
exports.loadCached = (filename, cacheFile) => {
  const source = fs.readFileSync(filename);
  // V8 compares only the length of the source, and crashes on damaged data. The checksum covers
  // both, and the path, which the cache records for stack traces.
  const seed = crc32(source, crc32(`${filename} ${process.version} ${process.arch}`));
  const cachedData = readCache(cacheFile, seed);
  const wrapped = `(function (module, require, __filename, __dirname) {${source}\n})`;
  const script = new Script(wrapped, { filename, cachedData });
  /** @type {{ exports: any }} */
  const module = { exports: {} };
  script.runInThisContext()(module, createRequire(filename), filename, dirname(filename));
  const isCurrent = cachedData !== undefined && !script.cachedDataRejected;
  return { exports: module.exports, save: () => isCurrent || writeCache(cacheFile, seed, script) };
};
