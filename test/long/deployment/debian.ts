/** A minimal Debian tree, from which the tests make systemd hosts and a container base image. */
import { existsSync, mkdirSync, realpathSync, renameSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { execa } from 'execa';
import { PROJECT } from '../../integration/support.js';
import { canRun } from '../../support/dependencies.js';

const PACKAGES =
  'systemd,systemd-sysv,dbus,openssh-server,sudo,iproute2,libstdc++6,libatomic1,ca-certificates';

export const canBuildDebian = (): boolean => canRun('debootstrap', ['--version']);

/**
 * Copies the running Node.js into `tree`, with its headers and the shared libraries that
 * conda-forge's build has. It gets a separate prefix, so that other programs do not load them.
 */
async function copyNode(tree: string): Promise<void> {
  const prefix = dirname(dirname(process.execPath));
  const { stdout } = await execa`ldd ${process.execPath}`;
  const libraries = stdout.split(/\s+/).filter((word) => word.startsWith(`${prefix}/`));
  await execa`install -D -t ${tree}/opt/node/bin ${process.execPath}`;
  for (const library of libraries) await execa`install -D -t ${tree}/opt/node/lib ${library}`;
  await execa`mkdir ${tree}/opt/node/include`;
  await execa`cp -r ${prefix}/include/node ${tree}/opt/node/include`;
  await execa`ln -s /opt/node/bin/node ${tree}/usr/local/bin/node`;
}

/**
 * Returns the path of the tree, which includes the running Node.js and its npm. Building it takes
 * minutes, so it is cached with the dependencies. Callers must not change it.
 */
export async function debianTree(): Promise<string> {
  const tree = join(PROJECT, 'node_modules/.cache', `debian-node-dev-${process.version}`);
  if (existsSync(tree)) return tree;
  const partial = `${tree}.partial`;
  rmSync(partial, { recursive: true, force: true });
  mkdirSync(partial, { recursive: true });
  // dpkg syncs every file, so it works in memory. The namespace takes all mounts with it.
  await execa`unshare --mount sh -ec ${`
    mount -t tmpfs tmpfs /mnt
    debootstrap --variant=minbase --include=${PACKAGES} bookworm /mnt/tree
    chroot /mnt/tree apt-get clean
    cp -ax /mnt/tree/. '${partial}'`}`;
  const npm = dirname(dirname(realpathSync((await execa`which npm`).stdout)));
  await copyNode(partial);
  await execa`cp -r ${npm} ${partial}/usr/local/lib/npm`;
  await execa`ln -s ../lib/npm/bin/npm-cli.js ${partial}/usr/local/bin/npm`;
  renameSync(partial, tree);
  return tree;
}
