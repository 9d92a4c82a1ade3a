/** The start of a byte string that may be too large to display. */
export interface BytesPreview {
  readonly base64: string;
  /** Length of the whole string. */
  readonly totalBytes: number;
}

/** A size is null if the key is gone, or if the command behind it is denied or times out. */
export interface KeySize {
  /** As reported by MEMORY USAGE. */
  readonly storedBytes: number | null;
  /** Null for a string or a JSON document. */
  readonly elements: number | null;
}

/** The response of `GET /v1/browse`: one page of keys. */
export interface KeyList {
  readonly keys: readonly (KeySize & { readonly base64: string; readonly type: string })[];
  /** Null on the last page. */
  readonly cursor: string | null;
}

/** The response of `GET /v1/inspect`: a key of any type, with one page of its contents. */
export interface KeyDetails {
  /** The type as reported by TYPE. */
  readonly type: string;
  readonly revision: number;
  readonly storedBytes: KeySize['storedBytes'];
  /** Remaining time to live, or null if the key does not expire. */
  readonly ttlMs: number | null;
  /** Why the user may not do this, or null. */
  readonly denials: { readonly edit: string | null; readonly delete: string | null };
  /** Null if the type cannot be inspected. */
  readonly contents: {
    /** Bytes of a string or a JSON document, or elements of a collection. */
    readonly length: number;
    /** A single `[value]` for a string or a document, or one row per element, such as `[field, value]`. */
    readonly elements: readonly (readonly BytesPreview[])[];
    /** Null on the last page. */
    readonly cursor: string | null;
  } | null;
}

/** The response of `GET /v1/denials`: why the user may not do something, or null. */
export interface Denials {
  readonly administer: string | null;
  /** Of any key. */
  readonly create: string | null;
}
