/** Meta commands, replies and the catalogue as versioned JSON: small, rare, readable in a dump. */
import { type ClusterMetadata, METADATA_VERSION } from './cluster-metadata.js';
import type { MetaCommand } from './commands.js';
import type { MetaReply } from './result.js';

const text = new TextDecoder();
const bytes = new TextEncoder();

export const encodeMetadata = (metadata: ClusterMetadata): Uint8Array =>
  bytes.encode(JSON.stringify(metadata));

/** Throws when the bytes are of another format: a catalogue is never guessed. */
export function decodeMetadata(encoded: Uint8Array): ClusterMetadata {
  const metadata = JSON.parse(text.decode(encoded)) as ClusterMetadata;
  if (metadata.formatVersion !== METADATA_VERSION) {
    const format = `catalogue format ${metadata.formatVersion}`;
    throw new RangeError(`${format} is not the one of this build, ${METADATA_VERSION}`);
  }
  return metadata;
}

export const encodeMetaCommand = (command: MetaCommand): Uint8Array =>
  bytes.encode(JSON.stringify(command));

export const decodeMetaCommand = (encoded: Uint8Array): MetaCommand =>
  JSON.parse(text.decode(encoded)) as MetaCommand;

export const encodeMetaReply = (reply: MetaReply): Uint8Array =>
  bytes.encode(JSON.stringify(reply));

export const decodeMetaReply = (encoded: Uint8Array): MetaReply =>
  JSON.parse(text.decode(encoded)) as MetaReply;
