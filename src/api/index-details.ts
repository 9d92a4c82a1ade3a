/** The responses of the private routes behind the dashboard's page of indexes. */

import type { BytesPreview } from './key-details.js';

/** The response of `GET /v1/index`. Names are in base64, since they need not be text. */
export interface IndexDetails {
  readonly on: 'HASH' | 'JSON';
  readonly prefixes: readonly string[];
  readonly fields: readonly {
    /** The name in queries. */
    readonly attribute: string;
    /** The hash field, or the JSON path. */
    readonly identifier: string;
    readonly type: 'TAG' | 'TEXT' | 'NUMERIC' | 'GEO' | 'VECTOR';
    /** As in FT.CREATE, such as `SORTABLE` or `DIM 3`. */
    readonly options: readonly string[];
  }[];
}

/** The response of `GET /v1/index/failure`: a document that could not be indexed, or null. */
export type IndexFailure = { readonly key: string; readonly reason: string } | null;

export const MATCHES_PER_PAGE = 20;

/** The response of `GET /v1/index/search`: one page of matches. Names are in base64. */
export interface SearchPage {
  readonly total: number;
  /** The attributes of the first few fields that are not vectors. */
  readonly columns: readonly string[];
  readonly matches: readonly {
    readonly key: string;
    /** By column. Null if the document lacks the field. */
    readonly values: readonly (BytesPreview | null)[];
  }[];
}
