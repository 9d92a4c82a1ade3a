import * as $protobuf from "./runtime.js";

/** Namespace rkv. */
export namespace rkv {

    /** Namespace v1. */
    namespace v1 {

        /**
         * Properties of a GetRequest.
         * @deprecated Use rkv.v1.GetRequest.$Properties instead.
         */
        interface IGetRequest extends rkv.v1.GetRequest.$Properties {
        }

        /** Represents a GetRequest. */
        class GetRequest {

            /**
             * Constructs a new GetRequest.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.GetRequest.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** GetRequest key. */
            key: Uint8Array;

            /** GetRequest database. */
            database: number;

            /** GetRequest read. */
            read: rkv.v1.ReadMode;

            /** GetRequest maxStalenessMs. */
            maxStalenessMs?: (number|null);

            /**
             * Creates a new GetRequest instance using the specified properties.
             * @param [properties] Properties to set
             * @returns GetRequest instance
             */
            static create(properties: rkv.v1.GetRequest.$Shape): rkv.v1.GetRequest & rkv.v1.GetRequest.$Shape;
            static create(properties?: rkv.v1.GetRequest.$Properties): rkv.v1.GetRequest;

            /**
             * Encodes the specified GetRequest message. Does not implicitly {@link rkv.v1.GetRequest.verify|verify} messages.
             * @param message GetRequest message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.GetRequest.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a GetRequest message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.GetRequest & rkv.v1.GetRequest.$Shape} GetRequest
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.GetRequest & rkv.v1.GetRequest.$Shape;
        }

        namespace GetRequest {

            /** Properties of a GetRequest. */
            interface $Properties {

                /** GetRequest key */
                key?: (Uint8Array|null);

                /** GetRequest database */
                database?: (number|null);

                /** GetRequest read */
                read?: (rkv.v1.ReadMode|null);

                /** GetRequest maxStalenessMs */
                maxStalenessMs?: (number|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a GetRequest. */
            type $Shape = rkv.v1.GetRequest.$Properties;
        }

        /**
         * Properties of a GetReply.
         * @deprecated Use rkv.v1.GetReply.$Properties instead.
         */
        interface IGetReply extends rkv.v1.GetReply.$Properties {
        }

        /** Represents a GetReply. */
        class GetReply {

            /**
             * Constructs a new GetReply.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.GetReply.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** GetReply value. */
            value: Uint8Array;

            /** GetReply revision. */
            revision: number;

            /** GetReply expiresAtMs. */
            expiresAtMs?: (number|null);

            /**
             * Creates a new GetReply instance using the specified properties.
             * @param [properties] Properties to set
             * @returns GetReply instance
             */
            static create(properties: rkv.v1.GetReply.$Shape): rkv.v1.GetReply & rkv.v1.GetReply.$Shape;
            static create(properties?: rkv.v1.GetReply.$Properties): rkv.v1.GetReply;

            /**
             * Encodes the specified GetReply message. Does not implicitly {@link rkv.v1.GetReply.verify|verify} messages.
             * @param message GetReply message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.GetReply.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a GetReply message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.GetReply & rkv.v1.GetReply.$Shape} GetReply
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.GetReply & rkv.v1.GetReply.$Shape;
        }

        namespace GetReply {

            /** Properties of a GetReply. */
            interface $Properties {

                /** GetReply value */
                value?: (Uint8Array|null);

                /** GetReply revision */
                revision?: (number|null);

                /** GetReply expiresAtMs */
                expiresAtMs?: (number|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a GetReply. */
            type $Shape = rkv.v1.GetReply.$Properties;
        }

        /**
         * Properties of a PutRequest.
         * @deprecated Use rkv.v1.PutRequest.$Properties instead.
         */
        interface IPutRequest extends rkv.v1.PutRequest.$Properties {
        }

        /** Represents a PutRequest. */
        class PutRequest {

            /**
             * Constructs a new PutRequest.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.PutRequest.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** PutRequest key. */
            key: Uint8Array;

            /** PutRequest value. */
            value: Uint8Array;

            /** PutRequest database. */
            database: number;

            /** PutRequest ttlMs. */
            ttlMs?: (number|null);

            /** PutRequest ifAbsent. */
            ifAbsent: boolean;

            /** PutRequest ifPresent. */
            ifPresent: boolean;

            /** PutRequest ifRevision. */
            ifRevision?: (number|null);

            /** PutRequest idempotencyKey. */
            idempotencyKey: string;

            /**
             * Creates a new PutRequest instance using the specified properties.
             * @param [properties] Properties to set
             * @returns PutRequest instance
             */
            static create(properties: rkv.v1.PutRequest.$Shape): rkv.v1.PutRequest & rkv.v1.PutRequest.$Shape;
            static create(properties?: rkv.v1.PutRequest.$Properties): rkv.v1.PutRequest;

            /**
             * Encodes the specified PutRequest message. Does not implicitly {@link rkv.v1.PutRequest.verify|verify} messages.
             * @param message PutRequest message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.PutRequest.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a PutRequest message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.PutRequest & rkv.v1.PutRequest.$Shape} PutRequest
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.PutRequest & rkv.v1.PutRequest.$Shape;
        }

        namespace PutRequest {

            /** Properties of a PutRequest. */
            interface $Properties {

                /** PutRequest key */
                key?: (Uint8Array|null);

                /** PutRequest value */
                value?: (Uint8Array|null);

                /** PutRequest database */
                database?: (number|null);

                /** PutRequest ttlMs */
                ttlMs?: (number|null);

                /** PutRequest ifAbsent */
                ifAbsent?: (boolean|null);

                /** PutRequest ifPresent */
                ifPresent?: (boolean|null);

                /** PutRequest ifRevision */
                ifRevision?: (number|null);

                /** PutRequest idempotencyKey */
                idempotencyKey?: (string|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a PutRequest. */
            type $Shape = rkv.v1.PutRequest.$Properties;
        }

        /**
         * Properties of a PutReply.
         * @deprecated Use rkv.v1.PutReply.$Properties instead.
         */
        interface IPutReply extends rkv.v1.PutReply.$Properties {
        }

        /** Represents a PutReply. */
        class PutReply {

            /**
             * Constructs a new PutReply.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.PutReply.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** PutReply revision. */
            revision: number;

            /**
             * Creates a new PutReply instance using the specified properties.
             * @param [properties] Properties to set
             * @returns PutReply instance
             */
            static create(properties: rkv.v1.PutReply.$Shape): rkv.v1.PutReply & rkv.v1.PutReply.$Shape;
            static create(properties?: rkv.v1.PutReply.$Properties): rkv.v1.PutReply;

            /**
             * Encodes the specified PutReply message. Does not implicitly {@link rkv.v1.PutReply.verify|verify} messages.
             * @param message PutReply message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.PutReply.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a PutReply message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.PutReply & rkv.v1.PutReply.$Shape} PutReply
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.PutReply & rkv.v1.PutReply.$Shape;
        }

        namespace PutReply {

            /** Properties of a PutReply. */
            interface $Properties {

                /** PutReply revision */
                revision?: (number|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a PutReply. */
            type $Shape = rkv.v1.PutReply.$Properties;
        }

        /**
         * Properties of a DeleteRequest.
         * @deprecated Use rkv.v1.DeleteRequest.$Properties instead.
         */
        interface IDeleteRequest extends rkv.v1.DeleteRequest.$Properties {
        }

        /** Represents a DeleteRequest. */
        class DeleteRequest {

            /**
             * Constructs a new DeleteRequest.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.DeleteRequest.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** DeleteRequest key. */
            key: Uint8Array;

            /** DeleteRequest database. */
            database: number;

            /** DeleteRequest ifRevision. */
            ifRevision?: (number|null);

            /** DeleteRequest idempotencyKey. */
            idempotencyKey: string;

            /**
             * Creates a new DeleteRequest instance using the specified properties.
             * @param [properties] Properties to set
             * @returns DeleteRequest instance
             */
            static create(properties: rkv.v1.DeleteRequest.$Shape): rkv.v1.DeleteRequest & rkv.v1.DeleteRequest.$Shape;
            static create(properties?: rkv.v1.DeleteRequest.$Properties): rkv.v1.DeleteRequest;

            /**
             * Encodes the specified DeleteRequest message. Does not implicitly {@link rkv.v1.DeleteRequest.verify|verify} messages.
             * @param message DeleteRequest message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.DeleteRequest.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a DeleteRequest message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.DeleteRequest & rkv.v1.DeleteRequest.$Shape} DeleteRequest
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.DeleteRequest & rkv.v1.DeleteRequest.$Shape;
        }

        namespace DeleteRequest {

            /** Properties of a DeleteRequest. */
            interface $Properties {

                /** DeleteRequest key */
                key?: (Uint8Array|null);

                /** DeleteRequest database */
                database?: (number|null);

                /** DeleteRequest ifRevision */
                ifRevision?: (number|null);

                /** DeleteRequest idempotencyKey */
                idempotencyKey?: (string|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a DeleteRequest. */
            type $Shape = rkv.v1.DeleteRequest.$Properties;
        }

        /**
         * Properties of a DeleteReply.
         * @deprecated Use rkv.v1.DeleteReply.$Properties instead.
         */
        interface IDeleteReply extends rkv.v1.DeleteReply.$Properties {
        }

        /** Represents a DeleteReply. */
        class DeleteReply {

            /**
             * Constructs a new DeleteReply.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.DeleteReply.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** DeleteReply deleted. */
            deleted: boolean;

            /**
             * Creates a new DeleteReply instance using the specified properties.
             * @param [properties] Properties to set
             * @returns DeleteReply instance
             */
            static create(properties: rkv.v1.DeleteReply.$Shape): rkv.v1.DeleteReply & rkv.v1.DeleteReply.$Shape;
            static create(properties?: rkv.v1.DeleteReply.$Properties): rkv.v1.DeleteReply;

            /**
             * Encodes the specified DeleteReply message. Does not implicitly {@link rkv.v1.DeleteReply.verify|verify} messages.
             * @param message DeleteReply message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.DeleteReply.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a DeleteReply message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.DeleteReply & rkv.v1.DeleteReply.$Shape} DeleteReply
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.DeleteReply & rkv.v1.DeleteReply.$Shape;
        }

        namespace DeleteReply {

            /** Properties of a DeleteReply. */
            interface $Properties {

                /** DeleteReply deleted */
                deleted?: (boolean|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a DeleteReply. */
            type $Shape = rkv.v1.DeleteReply.$Properties;
        }

        /**
         * Properties of a BatchGetRequest.
         * @deprecated Use rkv.v1.BatchGetRequest.$Properties instead.
         */
        interface IBatchGetRequest extends rkv.v1.BatchGetRequest.$Properties {
        }

        /** Represents a BatchGetRequest. */
        class BatchGetRequest {

            /**
             * Constructs a new BatchGetRequest.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.BatchGetRequest.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** BatchGetRequest keys. */
            keys: Uint8Array[];

            /** BatchGetRequest database. */
            database: number;

            /** BatchGetRequest read. */
            read: rkv.v1.ReadMode;

            /** BatchGetRequest maxStalenessMs. */
            maxStalenessMs?: (number|null);

            /**
             * Creates a new BatchGetRequest instance using the specified properties.
             * @param [properties] Properties to set
             * @returns BatchGetRequest instance
             */
            static create(properties: rkv.v1.BatchGetRequest.$Shape): rkv.v1.BatchGetRequest & rkv.v1.BatchGetRequest.$Shape;
            static create(properties?: rkv.v1.BatchGetRequest.$Properties): rkv.v1.BatchGetRequest;

            /**
             * Encodes the specified BatchGetRequest message. Does not implicitly {@link rkv.v1.BatchGetRequest.verify|verify} messages.
             * @param message BatchGetRequest message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.BatchGetRequest.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a BatchGetRequest message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.BatchGetRequest & rkv.v1.BatchGetRequest.$Shape} BatchGetRequest
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.BatchGetRequest & rkv.v1.BatchGetRequest.$Shape;
        }

        namespace BatchGetRequest {

            /** Properties of a BatchGetRequest. */
            interface $Properties {

                /** BatchGetRequest keys */
                keys?: (Uint8Array[]|null);

                /** BatchGetRequest database */
                database?: (number|null);

                /** BatchGetRequest read */
                read?: (rkv.v1.ReadMode|null);

                /** BatchGetRequest maxStalenessMs */
                maxStalenessMs?: (number|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a BatchGetRequest. */
            type $Shape = rkv.v1.BatchGetRequest.$Properties;
        }

        /**
         * Properties of a BatchGetReply.
         * @deprecated Use rkv.v1.BatchGetReply.$Properties instead.
         */
        interface IBatchGetReply extends rkv.v1.BatchGetReply.$Properties {
        }

        /** Represents a BatchGetReply. */
        class BatchGetReply {

            /**
             * Constructs a new BatchGetReply.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.BatchGetReply.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** BatchGetReply results. */
            results: rkv.v1.BatchGetReply.Result.$Properties[];

            /**
             * Creates a new BatchGetReply instance using the specified properties.
             * @param [properties] Properties to set
             * @returns BatchGetReply instance
             */
            static create(properties: rkv.v1.BatchGetReply.$Shape): rkv.v1.BatchGetReply & rkv.v1.BatchGetReply.$Shape;
            static create(properties?: rkv.v1.BatchGetReply.$Properties): rkv.v1.BatchGetReply;

            /**
             * Encodes the specified BatchGetReply message. Does not implicitly {@link rkv.v1.BatchGetReply.verify|verify} messages.
             * @param message BatchGetReply message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.BatchGetReply.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a BatchGetReply message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.BatchGetReply & rkv.v1.BatchGetReply.$Shape} BatchGetReply
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.BatchGetReply & rkv.v1.BatchGetReply.$Shape;
        }

        namespace BatchGetReply {

            /** Properties of a BatchGetReply. */
            interface $Properties {

                /** BatchGetReply results */
                results?: (rkv.v1.BatchGetReply.Result.$Properties[]|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a BatchGetReply. */
            type $Shape = rkv.v1.BatchGetReply.$Properties;

            /**
             * Properties of a Result.
             * @deprecated Use rkv.v1.BatchGetReply.Result.$Properties instead.
             */
            interface IResult extends rkv.v1.BatchGetReply.Result.$Properties {
            }

            /** Represents a Result. */
            class Result {

                /**
                 * Constructs a new Result.
                 * @param [properties] Properties to set
                 */
                constructor(properties?: rkv.v1.BatchGetReply.Result.$Properties);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];

                /** Result key. */
                key: Uint8Array;

                /** Result item. */
                item?: (rkv.v1.GetReply.$Properties|null);

                /**
                 * Creates a new Result instance using the specified properties.
                 * @param [properties] Properties to set
                 * @returns Result instance
                 */
                static create(properties: rkv.v1.BatchGetReply.Result.$Shape): rkv.v1.BatchGetReply.Result & rkv.v1.BatchGetReply.Result.$Shape;
                static create(properties?: rkv.v1.BatchGetReply.Result.$Properties): rkv.v1.BatchGetReply.Result;

                /**
                 * Encodes the specified Result message. Does not implicitly {@link rkv.v1.BatchGetReply.Result.verify|verify} messages.
                 * @param message Result message or plain object to encode
                 * @param [writer] Writer to encode to
                 * @returns Writer
                 */
                static encode(message: rkv.v1.BatchGetReply.Result.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

                /**
                 * Decodes a Result message from the specified reader or buffer.
                 * @param reader Reader or buffer to decode from
                 * @param [length] Message length if known beforehand
                 * @returns {rkv.v1.BatchGetReply.Result & rkv.v1.BatchGetReply.Result.$Shape} Result
                 * @throws {Error} If the payload is not a reader or valid buffer
                 * @throws {$protobuf.util.ProtocolError} If required fields are missing
                 */
                static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.BatchGetReply.Result & rkv.v1.BatchGetReply.Result.$Shape;
            }

            namespace Result {

                /** Properties of a Result. */
                interface $Properties {

                    /** Result key */
                    key?: (Uint8Array|null);

                    /** Result item */
                    item?: (rkv.v1.GetReply.$Properties|null);

                    /** Unknown fields preserved while decoding when enabled */
                    $unknowns?: Uint8Array[];
                }

                /** Shape of a Result. */
                type $Shape = rkv.v1.BatchGetReply.Result.$Properties;
            }
        }

        /**
         * Properties of a KeyValue.
         * @deprecated Use rkv.v1.KeyValue.$Properties instead.
         */
        interface IKeyValue extends rkv.v1.KeyValue.$Properties {
        }

        /** Represents a KeyValue. */
        class KeyValue {

            /**
             * Constructs a new KeyValue.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.KeyValue.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** KeyValue key. */
            key: Uint8Array;

            /** KeyValue value. */
            value: Uint8Array;

            /**
             * Creates a new KeyValue instance using the specified properties.
             * @param [properties] Properties to set
             * @returns KeyValue instance
             */
            static create(properties: rkv.v1.KeyValue.$Shape): rkv.v1.KeyValue & rkv.v1.KeyValue.$Shape;
            static create(properties?: rkv.v1.KeyValue.$Properties): rkv.v1.KeyValue;

            /**
             * Encodes the specified KeyValue message. Does not implicitly {@link rkv.v1.KeyValue.verify|verify} messages.
             * @param message KeyValue message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.KeyValue.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a KeyValue message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.KeyValue & rkv.v1.KeyValue.$Shape} KeyValue
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.KeyValue & rkv.v1.KeyValue.$Shape;
        }

        namespace KeyValue {

            /** Properties of a KeyValue. */
            interface $Properties {

                /** KeyValue key */
                key?: (Uint8Array|null);

                /** KeyValue value */
                value?: (Uint8Array|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a KeyValue. */
            type $Shape = rkv.v1.KeyValue.$Properties;
        }

        /**
         * Properties of a BatchPutRequest.
         * @deprecated Use rkv.v1.BatchPutRequest.$Properties instead.
         */
        interface IBatchPutRequest extends rkv.v1.BatchPutRequest.$Properties {
        }

        /** Represents a BatchPutRequest. */
        class BatchPutRequest {

            /**
             * Constructs a new BatchPutRequest.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.BatchPutRequest.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** BatchPutRequest items. */
            items: rkv.v1.KeyValue.$Properties[];

            /** BatchPutRequest database. */
            database: number;

            /** BatchPutRequest idempotencyKey. */
            idempotencyKey: string;

            /**
             * Creates a new BatchPutRequest instance using the specified properties.
             * @param [properties] Properties to set
             * @returns BatchPutRequest instance
             */
            static create(properties: rkv.v1.BatchPutRequest.$Shape): rkv.v1.BatchPutRequest & rkv.v1.BatchPutRequest.$Shape;
            static create(properties?: rkv.v1.BatchPutRequest.$Properties): rkv.v1.BatchPutRequest;

            /**
             * Encodes the specified BatchPutRequest message. Does not implicitly {@link rkv.v1.BatchPutRequest.verify|verify} messages.
             * @param message BatchPutRequest message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.BatchPutRequest.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a BatchPutRequest message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.BatchPutRequest & rkv.v1.BatchPutRequest.$Shape} BatchPutRequest
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.BatchPutRequest & rkv.v1.BatchPutRequest.$Shape;
        }

        namespace BatchPutRequest {

            /** Properties of a BatchPutRequest. */
            interface $Properties {

                /** BatchPutRequest items */
                items?: (rkv.v1.KeyValue.$Properties[]|null);

                /** BatchPutRequest database */
                database?: (number|null);

                /** BatchPutRequest idempotencyKey */
                idempotencyKey?: (string|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a BatchPutRequest. */
            type $Shape = rkv.v1.BatchPutRequest.$Properties;
        }

        /**
         * Properties of a BatchPutReply.
         * @deprecated Use rkv.v1.BatchPutReply.$Properties instead.
         */
        interface IBatchPutReply extends rkv.v1.BatchPutReply.$Properties {
        }

        /** Represents a BatchPutReply. */
        class BatchPutReply {

            /**
             * Constructs a new BatchPutReply.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.BatchPutReply.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /**
             * Creates a new BatchPutReply instance using the specified properties.
             * @param [properties] Properties to set
             * @returns BatchPutReply instance
             */
            static create(properties: rkv.v1.BatchPutReply.$Shape): rkv.v1.BatchPutReply & rkv.v1.BatchPutReply.$Shape;
            static create(properties?: rkv.v1.BatchPutReply.$Properties): rkv.v1.BatchPutReply;

            /**
             * Encodes the specified BatchPutReply message. Does not implicitly {@link rkv.v1.BatchPutReply.verify|verify} messages.
             * @param message BatchPutReply message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.BatchPutReply.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a BatchPutReply message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.BatchPutReply & rkv.v1.BatchPutReply.$Shape} BatchPutReply
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.BatchPutReply & rkv.v1.BatchPutReply.$Shape;
        }

        namespace BatchPutReply {

            /** Properties of a BatchPutReply. */
            interface $Properties {

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a BatchPutReply. */
            type $Shape = rkv.v1.BatchPutReply.$Properties;
        }

        /**
         * Properties of an IncrementRequest.
         * @deprecated Use rkv.v1.IncrementRequest.$Properties instead.
         */
        interface IIncrementRequest extends rkv.v1.IncrementRequest.$Properties {
        }

        /** Represents an IncrementRequest. */
        class IncrementRequest {

            /**
             * Constructs a new IncrementRequest.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.IncrementRequest.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** IncrementRequest key. */
            key: Uint8Array;

            /** IncrementRequest by. */
            by?: (number|null);

            /** IncrementRequest database. */
            database: number;

            /** IncrementRequest idempotencyKey. */
            idempotencyKey: string;

            /**
             * Creates a new IncrementRequest instance using the specified properties.
             * @param [properties] Properties to set
             * @returns IncrementRequest instance
             */
            static create(properties: rkv.v1.IncrementRequest.$Shape): rkv.v1.IncrementRequest & rkv.v1.IncrementRequest.$Shape;
            static create(properties?: rkv.v1.IncrementRequest.$Properties): rkv.v1.IncrementRequest;

            /**
             * Encodes the specified IncrementRequest message. Does not implicitly {@link rkv.v1.IncrementRequest.verify|verify} messages.
             * @param message IncrementRequest message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.IncrementRequest.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes an IncrementRequest message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.IncrementRequest & rkv.v1.IncrementRequest.$Shape} IncrementRequest
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.IncrementRequest & rkv.v1.IncrementRequest.$Shape;
        }

        namespace IncrementRequest {

            /** Properties of an IncrementRequest. */
            interface $Properties {

                /** IncrementRequest key */
                key?: (Uint8Array|null);

                /** IncrementRequest by */
                by?: (number|null);

                /** IncrementRequest database */
                database?: (number|null);

                /** IncrementRequest idempotencyKey */
                idempotencyKey?: (string|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of an IncrementRequest. */
            type $Shape = rkv.v1.IncrementRequest.$Properties;
        }

        /**
         * Properties of an IncrementReply.
         * @deprecated Use rkv.v1.IncrementReply.$Properties instead.
         */
        interface IIncrementReply extends rkv.v1.IncrementReply.$Properties {
        }

        /** Represents an IncrementReply. */
        class IncrementReply {

            /**
             * Constructs a new IncrementReply.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.IncrementReply.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** IncrementReply value. */
            value: number;

            /**
             * Creates a new IncrementReply instance using the specified properties.
             * @param [properties] Properties to set
             * @returns IncrementReply instance
             */
            static create(properties: rkv.v1.IncrementReply.$Shape): rkv.v1.IncrementReply & rkv.v1.IncrementReply.$Shape;
            static create(properties?: rkv.v1.IncrementReply.$Properties): rkv.v1.IncrementReply;

            /**
             * Encodes the specified IncrementReply message. Does not implicitly {@link rkv.v1.IncrementReply.verify|verify} messages.
             * @param message IncrementReply message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.IncrementReply.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes an IncrementReply message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.IncrementReply & rkv.v1.IncrementReply.$Shape} IncrementReply
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.IncrementReply & rkv.v1.IncrementReply.$Shape;
        }

        namespace IncrementReply {

            /** Properties of an IncrementReply. */
            interface $Properties {

                /** IncrementReply value */
                value?: (number|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of an IncrementReply. */
            type $Shape = rkv.v1.IncrementReply.$Properties;
        }

        /**
         * Properties of a ScanRequest.
         * @deprecated Use rkv.v1.ScanRequest.$Properties instead.
         */
        interface IScanRequest extends rkv.v1.ScanRequest.$Properties {
        }

        /** Represents a ScanRequest. */
        class ScanRequest {

            /**
             * Constructs a new ScanRequest.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.ScanRequest.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** ScanRequest prefix. */
            prefix: Uint8Array;

            /** ScanRequest start. */
            start: Uint8Array;

            /** ScanRequest end. */
            end: Uint8Array;

            /** ScanRequest limit. */
            limit: number;

            /** ScanRequest reverse. */
            reverse: boolean;

            /** ScanRequest keysOnly. */
            keysOnly: boolean;

            /** ScanRequest after. */
            after?: (Uint8Array|null);

            /** ScanRequest database. */
            database: number;

            /** ScanRequest read. */
            read: rkv.v1.ReadMode;

            /** ScanRequest maxStalenessMs. */
            maxStalenessMs?: (number|null);

            /**
             * Creates a new ScanRequest instance using the specified properties.
             * @param [properties] Properties to set
             * @returns ScanRequest instance
             */
            static create(properties: rkv.v1.ScanRequest.$Shape): rkv.v1.ScanRequest & rkv.v1.ScanRequest.$Shape;
            static create(properties?: rkv.v1.ScanRequest.$Properties): rkv.v1.ScanRequest;

            /**
             * Encodes the specified ScanRequest message. Does not implicitly {@link rkv.v1.ScanRequest.verify|verify} messages.
             * @param message ScanRequest message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.ScanRequest.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a ScanRequest message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.ScanRequest & rkv.v1.ScanRequest.$Shape} ScanRequest
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.ScanRequest & rkv.v1.ScanRequest.$Shape;
        }

        namespace ScanRequest {

            /** Properties of a ScanRequest. */
            interface $Properties {

                /** ScanRequest prefix */
                prefix?: (Uint8Array|null);

                /** ScanRequest start */
                start?: (Uint8Array|null);

                /** ScanRequest end */
                end?: (Uint8Array|null);

                /** ScanRequest limit */
                limit?: (number|null);

                /** ScanRequest reverse */
                reverse?: (boolean|null);

                /** ScanRequest keysOnly */
                keysOnly?: (boolean|null);

                /** ScanRequest after */
                after?: (Uint8Array|null);

                /** ScanRequest database */
                database?: (number|null);

                /** ScanRequest read */
                read?: (rkv.v1.ReadMode|null);

                /** ScanRequest maxStalenessMs */
                maxStalenessMs?: (number|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a ScanRequest. */
            type $Shape = rkv.v1.ScanRequest.$Properties;
        }

        /**
         * Properties of a ScanReply.
         * @deprecated Use rkv.v1.ScanReply.$Properties instead.
         */
        interface IScanReply extends rkv.v1.ScanReply.$Properties {
        }

        /** Represents a ScanReply. */
        class ScanReply {

            /**
             * Constructs a new ScanReply.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.ScanReply.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** ScanReply items. */
            items: rkv.v1.ScanItem.$Properties[];

            /**
             * Creates a new ScanReply instance using the specified properties.
             * @param [properties] Properties to set
             * @returns ScanReply instance
             */
            static create(properties: rkv.v1.ScanReply.$Shape): rkv.v1.ScanReply & rkv.v1.ScanReply.$Shape;
            static create(properties?: rkv.v1.ScanReply.$Properties): rkv.v1.ScanReply;

            /**
             * Encodes the specified ScanReply message. Does not implicitly {@link rkv.v1.ScanReply.verify|verify} messages.
             * @param message ScanReply message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.ScanReply.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a ScanReply message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.ScanReply & rkv.v1.ScanReply.$Shape} ScanReply
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.ScanReply & rkv.v1.ScanReply.$Shape;
        }

        namespace ScanReply {

            /** Properties of a ScanReply. */
            interface $Properties {

                /** ScanReply items */
                items?: (rkv.v1.ScanItem.$Properties[]|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a ScanReply. */
            type $Shape = rkv.v1.ScanReply.$Properties;
        }

        /**
         * Properties of a ScanItem.
         * @deprecated Use rkv.v1.ScanItem.$Properties instead.
         */
        interface IScanItem extends rkv.v1.ScanItem.$Properties {
        }

        /** Represents a ScanItem. */
        class ScanItem {

            /**
             * Constructs a new ScanItem.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.ScanItem.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** ScanItem key. */
            key: Uint8Array;

            /** ScanItem value. */
            value: Uint8Array;

            /** ScanItem revision. */
            revision: number;

            /** ScanItem expiresAtMs. */
            expiresAtMs?: (number|null);

            /** ScanItem type. */
            type: string;

            /**
             * Creates a new ScanItem instance using the specified properties.
             * @param [properties] Properties to set
             * @returns ScanItem instance
             */
            static create(properties: rkv.v1.ScanItem.$Shape): rkv.v1.ScanItem & rkv.v1.ScanItem.$Shape;
            static create(properties?: rkv.v1.ScanItem.$Properties): rkv.v1.ScanItem;

            /**
             * Encodes the specified ScanItem message. Does not implicitly {@link rkv.v1.ScanItem.verify|verify} messages.
             * @param message ScanItem message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.ScanItem.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a ScanItem message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.ScanItem & rkv.v1.ScanItem.$Shape} ScanItem
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.ScanItem & rkv.v1.ScanItem.$Shape;
        }

        namespace ScanItem {

            /** Properties of a ScanItem. */
            interface $Properties {

                /** ScanItem key */
                key?: (Uint8Array|null);

                /** ScanItem value */
                value?: (Uint8Array|null);

                /** ScanItem revision */
                revision?: (number|null);

                /** ScanItem expiresAtMs */
                expiresAtMs?: (number|null);

                /** ScanItem type */
                type?: (string|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a ScanItem. */
            type $Shape = rkv.v1.ScanItem.$Properties;
        }

        /**
         * Properties of a TxnRequest.
         * @deprecated Use rkv.v1.TxnRequest.$Properties instead.
         */
        interface ITxnRequest extends rkv.v1.TxnRequest.$Properties {
        }

        /** Represents a TxnRequest. */
        class TxnRequest {

            /**
             * Constructs a new TxnRequest.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.TxnRequest.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** TxnRequest compare. */
            compare: rkv.v1.Compare.$Properties[];

            /** TxnRequest success. */
            success: rkv.v1.Operation.$Properties[];

            /** TxnRequest failure. */
            failure: rkv.v1.Operation.$Properties[];

            /** TxnRequest database. */
            database: number;

            /** TxnRequest idempotencyKey. */
            idempotencyKey: string;

            /**
             * Creates a new TxnRequest instance using the specified properties.
             * @param [properties] Properties to set
             * @returns TxnRequest instance
             */
            static create(properties: rkv.v1.TxnRequest.$Shape): rkv.v1.TxnRequest & rkv.v1.TxnRequest.$Shape;
            static create(properties?: rkv.v1.TxnRequest.$Properties): rkv.v1.TxnRequest;

            /**
             * Encodes the specified TxnRequest message. Does not implicitly {@link rkv.v1.TxnRequest.verify|verify} messages.
             * @param message TxnRequest message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.TxnRequest.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a TxnRequest message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.TxnRequest & rkv.v1.TxnRequest.$Shape} TxnRequest
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.TxnRequest & rkv.v1.TxnRequest.$Shape;
        }

        namespace TxnRequest {

            /** Properties of a TxnRequest. */
            interface $Properties {

                /** TxnRequest compare */
                compare?: (rkv.v1.Compare.$Properties[]|null);

                /** TxnRequest success */
                success?: (rkv.v1.Operation.$Properties[]|null);

                /** TxnRequest failure */
                failure?: (rkv.v1.Operation.$Properties[]|null);

                /** TxnRequest database */
                database?: (number|null);

                /** TxnRequest idempotencyKey */
                idempotencyKey?: (string|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a TxnRequest. */
            type $Shape = {
              compare?: rkv.v1.Compare.$Shape[]|null;
              success?: rkv.v1.Operation.$Shape[]|null;
              failure?: rkv.v1.Operation.$Shape[]|null;
              database?: number|null;
              idempotencyKey?: string|null;
              $unknowns?: Uint8Array[];
            };
        }

        /**
         * Properties of a Compare.
         * @deprecated Use rkv.v1.Compare.$Properties instead.
         */
        interface ICompare extends rkv.v1.Compare.$Properties {
        }

        /** Represents a Compare. */
        class Compare {

            /**
             * Constructs a new Compare.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.Compare.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** Compare key. */
            key: Uint8Array;

            /** Compare op. */
            op: rkv.v1.Compare.Operator;

            /** Compare value. */
            value?: (Uint8Array|null);

            /** Compare integer. */
            integer?: (number|null);

            /** Compare revision. */
            revision?: (number|null);

            /** Compare exists. */
            exists?: (boolean|null);

            /** Compare count. */
            count?: (number|null);

            /** Compare prefix. */
            prefix: Uint8Array;

            /** Compare start. */
            start: Uint8Array;

            /** Compare end. */
            end: Uint8Array;

            /** Compare target. */
            target?: ("value"|"integer"|"revision"|"exists"|"count");

            /**
             * Creates a new Compare instance using the specified properties.
             * @param [properties] Properties to set
             * @returns Compare instance
             */
            static create(properties: rkv.v1.Compare.$Shape): rkv.v1.Compare & rkv.v1.Compare.$Shape;
            static create(properties?: rkv.v1.Compare.$Properties): rkv.v1.Compare;

            /**
             * Encodes the specified Compare message. Does not implicitly {@link rkv.v1.Compare.verify|verify} messages.
             * @param message Compare message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.Compare.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a Compare message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.Compare & rkv.v1.Compare.$Shape} Compare
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.Compare & rkv.v1.Compare.$Shape;
        }

        namespace Compare {

            /** Properties of a Compare. */
            interface $Properties {

                /** Compare key */
                key?: (Uint8Array|null);

                /** Compare op */
                op?: (rkv.v1.Compare.Operator|null);

                /** Compare value */
                value?: (Uint8Array|null);

                /** Compare integer */
                integer?: (number|null);

                /** Compare revision */
                revision?: (number|null);

                /** Compare exists */
                exists?: (boolean|null);

                /** Compare count */
                count?: (number|null);

                /** Compare prefix */
                prefix?: (Uint8Array|null);

                /** Compare start */
                start?: (Uint8Array|null);

                /** Compare end */
                end?: (Uint8Array|null);

                /** Compare target */
                target?: ("value"|"integer"|"revision"|"exists"|"count");

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Narrowed shape of a Compare. */
            type $Shape = {
              key?: Uint8Array|null;
              op?: rkv.v1.Compare.Operator|null;
              value?: Uint8Array|null;
              integer?: number|null;
              revision?: number|null;
              exists?: boolean|null;
              count?: number|null;
              prefix?: Uint8Array|null;
              start?: Uint8Array|null;
              end?: Uint8Array|null;
              $unknowns?: Uint8Array[];
            } & (
              ({ target?: undefined; value?: null; integer?: null; revision?: null; exists?: null; count?: null }|{ target?: "value"; value: Uint8Array; integer?: null; revision?: null; exists?: null; count?: null }|{ target?: "integer"; value?: null; integer: number; revision?: null; exists?: null; count?: null }|{ target?: "revision"; value?: null; integer?: null; revision: number; exists?: null; count?: null }|{ target?: "exists"; value?: null; integer?: null; revision?: null; exists: boolean; count?: null }|{ target?: "count"; value?: null; integer?: null; revision?: null; exists?: null; count: number })
            );

            /** Operator enum. */
            enum Operator {

                /** EQUAL value */
                EQUAL = 0,

                /** NOT_EQUAL value */
                NOT_EQUAL = 1,

                /** LESS value */
                LESS = 2,

                /** LESS_OR_EQUAL value */
                LESS_OR_EQUAL = 3,

                /** GREATER value */
                GREATER = 4,

                /** GREATER_OR_EQUAL value */
                GREATER_OR_EQUAL = 5
            }
        }

        /**
         * Properties of an Operation.
         * @deprecated Use rkv.v1.Operation.$Properties instead.
         */
        interface IOperation extends rkv.v1.Operation.$Properties {
        }

        /** Represents an Operation. */
        class Operation {

            /**
             * Constructs a new Operation.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.Operation.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** Operation get. */
            get?: (rkv.v1.Operation.Key.$Properties|null);

            /** Operation put. */
            put?: (rkv.v1.Operation.Put.$Properties|null);

            /** Operation delete. */
            delete?: (rkv.v1.Operation.Key.$Properties|null);

            /** Operation increment. */
            increment?: (rkv.v1.Operation.Increment.$Properties|null);

            /** Operation kind. */
            kind?: ("get"|"put"|"delete"|"increment");

            /**
             * Creates a new Operation instance using the specified properties.
             * @param [properties] Properties to set
             * @returns Operation instance
             */
            static create(properties: rkv.v1.Operation.$Shape): rkv.v1.Operation & rkv.v1.Operation.$Shape;
            static create(properties?: rkv.v1.Operation.$Properties): rkv.v1.Operation;

            /**
             * Encodes the specified Operation message. Does not implicitly {@link rkv.v1.Operation.verify|verify} messages.
             * @param message Operation message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.Operation.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes an Operation message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.Operation & rkv.v1.Operation.$Shape} Operation
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.Operation & rkv.v1.Operation.$Shape;
        }

        namespace Operation {

            /** Properties of an Operation. */
            interface $Properties {

                /** Operation get */
                get?: (rkv.v1.Operation.Key.$Properties|null);

                /** Operation put */
                put?: (rkv.v1.Operation.Put.$Properties|null);

                /** Operation delete */
                "delete"?: (rkv.v1.Operation.Key.$Properties|null);

                /** Operation increment */
                increment?: (rkv.v1.Operation.Increment.$Properties|null);

                /** Operation kind */
                kind?: ("get"|"put"|"delete"|"increment");

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Narrowed shape of an Operation. */
            type $Shape = {
              get?: rkv.v1.Operation.Key.$Shape|null;
              put?: rkv.v1.Operation.Put.$Shape|null;
              "delete"?: rkv.v1.Operation.Key.$Shape|null;
              increment?: rkv.v1.Operation.Increment.$Shape|null;
              $unknowns?: Uint8Array[];
            } & (
              ({ kind?: undefined; get?: null; put?: null; "delete"?: null; increment?: null }|{ kind?: "get"; get: rkv.v1.Operation.Key.$Shape; put?: null; "delete"?: null; increment?: null }|{ kind?: "put"; get?: null; put: rkv.v1.Operation.Put.$Shape; "delete"?: null; increment?: null }|{ kind?: "delete"; get?: null; put?: null; "delete": rkv.v1.Operation.Key.$Shape; increment?: null }|{ kind?: "increment"; get?: null; put?: null; "delete"?: null; increment: rkv.v1.Operation.Increment.$Shape })
            );

            /**
             * Properties of a Key.
             * @deprecated Use rkv.v1.Operation.Key.$Properties instead.
             */
            interface IKey extends rkv.v1.Operation.Key.$Properties {
            }

            /** Represents a Key. */
            class Key {

                /**
                 * Constructs a new Key.
                 * @param [properties] Properties to set
                 */
                constructor(properties?: rkv.v1.Operation.Key.$Properties);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];

                /** Key key. */
                key: Uint8Array;

                /**
                 * Creates a new Key instance using the specified properties.
                 * @param [properties] Properties to set
                 * @returns Key instance
                 */
                static create(properties: rkv.v1.Operation.Key.$Shape): rkv.v1.Operation.Key & rkv.v1.Operation.Key.$Shape;
                static create(properties?: rkv.v1.Operation.Key.$Properties): rkv.v1.Operation.Key;

                /**
                 * Encodes the specified Key message. Does not implicitly {@link rkv.v1.Operation.Key.verify|verify} messages.
                 * @param message Key message or plain object to encode
                 * @param [writer] Writer to encode to
                 * @returns Writer
                 */
                static encode(message: rkv.v1.Operation.Key.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

                /**
                 * Decodes a Key message from the specified reader or buffer.
                 * @param reader Reader or buffer to decode from
                 * @param [length] Message length if known beforehand
                 * @returns {rkv.v1.Operation.Key & rkv.v1.Operation.Key.$Shape} Key
                 * @throws {Error} If the payload is not a reader or valid buffer
                 * @throws {$protobuf.util.ProtocolError} If required fields are missing
                 */
                static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.Operation.Key & rkv.v1.Operation.Key.$Shape;
            }

            namespace Key {

                /** Properties of a Key. */
                interface $Properties {

                    /** Key key */
                    key?: (Uint8Array|null);

                    /** Unknown fields preserved while decoding when enabled */
                    $unknowns?: Uint8Array[];
                }

                /** Shape of a Key. */
                type $Shape = rkv.v1.Operation.Key.$Properties;
            }

            /**
             * Properties of a Put.
             * @deprecated Use rkv.v1.Operation.Put.$Properties instead.
             */
            interface IPut extends rkv.v1.Operation.Put.$Properties {
            }

            /** Represents a Put. */
            class Put {

                /**
                 * Constructs a new Put.
                 * @param [properties] Properties to set
                 */
                constructor(properties?: rkv.v1.Operation.Put.$Properties);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];

                /** Put key. */
                key: Uint8Array;

                /** Put value. */
                value: Uint8Array;

                /** Put ttlMs. */
                ttlMs?: (number|null);

                /**
                 * Creates a new Put instance using the specified properties.
                 * @param [properties] Properties to set
                 * @returns Put instance
                 */
                static create(properties: rkv.v1.Operation.Put.$Shape): rkv.v1.Operation.Put & rkv.v1.Operation.Put.$Shape;
                static create(properties?: rkv.v1.Operation.Put.$Properties): rkv.v1.Operation.Put;

                /**
                 * Encodes the specified Put message. Does not implicitly {@link rkv.v1.Operation.Put.verify|verify} messages.
                 * @param message Put message or plain object to encode
                 * @param [writer] Writer to encode to
                 * @returns Writer
                 */
                static encode(message: rkv.v1.Operation.Put.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

                /**
                 * Decodes a Put message from the specified reader or buffer.
                 * @param reader Reader or buffer to decode from
                 * @param [length] Message length if known beforehand
                 * @returns {rkv.v1.Operation.Put & rkv.v1.Operation.Put.$Shape} Put
                 * @throws {Error} If the payload is not a reader or valid buffer
                 * @throws {$protobuf.util.ProtocolError} If required fields are missing
                 */
                static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.Operation.Put & rkv.v1.Operation.Put.$Shape;
            }

            namespace Put {

                /** Properties of a Put. */
                interface $Properties {

                    /** Put key */
                    key?: (Uint8Array|null);

                    /** Put value */
                    value?: (Uint8Array|null);

                    /** Put ttlMs */
                    ttlMs?: (number|null);

                    /** Unknown fields preserved while decoding when enabled */
                    $unknowns?: Uint8Array[];
                }

                /** Shape of a Put. */
                type $Shape = rkv.v1.Operation.Put.$Properties;
            }

            /**
             * Properties of an Increment.
             * @deprecated Use rkv.v1.Operation.Increment.$Properties instead.
             */
            interface IIncrement extends rkv.v1.Operation.Increment.$Properties {
            }

            /** Represents an Increment. */
            class Increment {

                /**
                 * Constructs a new Increment.
                 * @param [properties] Properties to set
                 */
                constructor(properties?: rkv.v1.Operation.Increment.$Properties);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];

                /** Increment key. */
                key: Uint8Array;

                /** Increment by. */
                by?: (number|null);

                /**
                 * Creates a new Increment instance using the specified properties.
                 * @param [properties] Properties to set
                 * @returns Increment instance
                 */
                static create(properties: rkv.v1.Operation.Increment.$Shape): rkv.v1.Operation.Increment & rkv.v1.Operation.Increment.$Shape;
                static create(properties?: rkv.v1.Operation.Increment.$Properties): rkv.v1.Operation.Increment;

                /**
                 * Encodes the specified Increment message. Does not implicitly {@link rkv.v1.Operation.Increment.verify|verify} messages.
                 * @param message Increment message or plain object to encode
                 * @param [writer] Writer to encode to
                 * @returns Writer
                 */
                static encode(message: rkv.v1.Operation.Increment.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

                /**
                 * Decodes an Increment message from the specified reader or buffer.
                 * @param reader Reader or buffer to decode from
                 * @param [length] Message length if known beforehand
                 * @returns {rkv.v1.Operation.Increment & rkv.v1.Operation.Increment.$Shape} Increment
                 * @throws {Error} If the payload is not a reader or valid buffer
                 * @throws {$protobuf.util.ProtocolError} If required fields are missing
                 */
                static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.Operation.Increment & rkv.v1.Operation.Increment.$Shape;
            }

            namespace Increment {

                /** Properties of an Increment. */
                interface $Properties {

                    /** Increment key */
                    key?: (Uint8Array|null);

                    /** Increment by */
                    by?: (number|null);

                    /** Unknown fields preserved while decoding when enabled */
                    $unknowns?: Uint8Array[];
                }

                /** Shape of an Increment. */
                type $Shape = rkv.v1.Operation.Increment.$Properties;
            }
        }

        /**
         * Properties of a TxnReply.
         * @deprecated Use rkv.v1.TxnReply.$Properties instead.
         */
        interface ITxnReply extends rkv.v1.TxnReply.$Properties {
        }

        /** Represents a TxnReply. */
        class TxnReply {

            /**
             * Constructs a new TxnReply.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.TxnReply.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** TxnReply succeeded. */
            succeeded: boolean;

            /** TxnReply results. */
            results: rkv.v1.TxnReply.Result.$Properties[];

            /**
             * Creates a new TxnReply instance using the specified properties.
             * @param [properties] Properties to set
             * @returns TxnReply instance
             */
            static create(properties: rkv.v1.TxnReply.$Shape): rkv.v1.TxnReply & rkv.v1.TxnReply.$Shape;
            static create(properties?: rkv.v1.TxnReply.$Properties): rkv.v1.TxnReply;

            /**
             * Encodes the specified TxnReply message. Does not implicitly {@link rkv.v1.TxnReply.verify|verify} messages.
             * @param message TxnReply message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.TxnReply.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a TxnReply message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.TxnReply & rkv.v1.TxnReply.$Shape} TxnReply
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.TxnReply & rkv.v1.TxnReply.$Shape;
        }

        namespace TxnReply {

            /** Properties of a TxnReply. */
            interface $Properties {

                /** TxnReply succeeded */
                succeeded?: (boolean|null);

                /** TxnReply results */
                results?: (rkv.v1.TxnReply.Result.$Properties[]|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a TxnReply. */
            type $Shape = {
              succeeded?: boolean|null;
              results?: rkv.v1.TxnReply.Result.$Shape[]|null;
              $unknowns?: Uint8Array[];
            };

            /**
             * Properties of a Result.
             * @deprecated Use rkv.v1.TxnReply.Result.$Properties instead.
             */
            interface IResult extends rkv.v1.TxnReply.Result.$Properties {
            }

            /** Represents a Result. */
            class Result {

                /**
                 * Constructs a new Result.
                 * @param [properties] Properties to set
                 */
                constructor(properties?: rkv.v1.TxnReply.Result.$Properties);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];

                /** Result get. */
                get?: (rkv.v1.BatchGetReply.Result.$Properties|null);

                /** Result put. */
                put?: (rkv.v1.PutReply.$Properties|null);

                /** Result delete. */
                delete?: (rkv.v1.DeleteReply.$Properties|null);

                /** Result increment. */
                increment?: (rkv.v1.IncrementReply.$Properties|null);

                /** Result kind. */
                kind?: ("get"|"put"|"delete"|"increment");

                /**
                 * Creates a new Result instance using the specified properties.
                 * @param [properties] Properties to set
                 * @returns Result instance
                 */
                static create(properties: rkv.v1.TxnReply.Result.$Shape): rkv.v1.TxnReply.Result & rkv.v1.TxnReply.Result.$Shape;
                static create(properties?: rkv.v1.TxnReply.Result.$Properties): rkv.v1.TxnReply.Result;

                /**
                 * Encodes the specified Result message. Does not implicitly {@link rkv.v1.TxnReply.Result.verify|verify} messages.
                 * @param message Result message or plain object to encode
                 * @param [writer] Writer to encode to
                 * @returns Writer
                 */
                static encode(message: rkv.v1.TxnReply.Result.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

                /**
                 * Decodes a Result message from the specified reader or buffer.
                 * @param reader Reader or buffer to decode from
                 * @param [length] Message length if known beforehand
                 * @returns {rkv.v1.TxnReply.Result & rkv.v1.TxnReply.Result.$Shape} Result
                 * @throws {Error} If the payload is not a reader or valid buffer
                 * @throws {$protobuf.util.ProtocolError} If required fields are missing
                 */
                static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.TxnReply.Result & rkv.v1.TxnReply.Result.$Shape;
            }

            namespace Result {

                /** Properties of a Result. */
                interface $Properties {

                    /** Result get */
                    get?: (rkv.v1.BatchGetReply.Result.$Properties|null);

                    /** Result put */
                    put?: (rkv.v1.PutReply.$Properties|null);

                    /** Result delete */
                    "delete"?: (rkv.v1.DeleteReply.$Properties|null);

                    /** Result increment */
                    increment?: (rkv.v1.IncrementReply.$Properties|null);

                    /** Result kind */
                    kind?: ("get"|"put"|"delete"|"increment");

                    /** Unknown fields preserved while decoding when enabled */
                    $unknowns?: Uint8Array[];
                }

                /** Narrowed shape of a Result. */
                type $Shape = {
                  get?: rkv.v1.BatchGetReply.Result.$Shape|null;
                  put?: rkv.v1.PutReply.$Shape|null;
                  "delete"?: rkv.v1.DeleteReply.$Shape|null;
                  increment?: rkv.v1.IncrementReply.$Shape|null;
                  $unknowns?: Uint8Array[];
                } & (
                  ({ kind?: undefined; get?: null; put?: null; "delete"?: null; increment?: null }|{ kind?: "get"; get: rkv.v1.BatchGetReply.Result.$Shape; put?: null; "delete"?: null; increment?: null }|{ kind?: "put"; get?: null; put: rkv.v1.PutReply.$Shape; "delete"?: null; increment?: null }|{ kind?: "delete"; get?: null; put?: null; "delete": rkv.v1.DeleteReply.$Shape; increment?: null }|{ kind?: "increment"; get?: null; put?: null; "delete"?: null; increment: rkv.v1.IncrementReply.$Shape })
                );
            }
        }

        /**
         * Properties of a WatchRequest.
         * @deprecated Use rkv.v1.WatchRequest.$Properties instead.
         */
        interface IWatchRequest extends rkv.v1.WatchRequest.$Properties {
        }

        /** Represents a WatchRequest. */
        class WatchRequest {

            /**
             * Constructs a new WatchRequest.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.WatchRequest.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** WatchRequest key. */
            key: Uint8Array;

            /** WatchRequest isPrefix. */
            isPrefix: boolean;

            /** WatchRequest initial. */
            initial: boolean;

            /** WatchRequest resumeToken. */
            resumeToken: string;

            /** WatchRequest database. */
            database: number;

            /**
             * Creates a new WatchRequest instance using the specified properties.
             * @param [properties] Properties to set
             * @returns WatchRequest instance
             */
            static create(properties: rkv.v1.WatchRequest.$Shape): rkv.v1.WatchRequest & rkv.v1.WatchRequest.$Shape;
            static create(properties?: rkv.v1.WatchRequest.$Properties): rkv.v1.WatchRequest;

            /**
             * Encodes the specified WatchRequest message. Does not implicitly {@link rkv.v1.WatchRequest.verify|verify} messages.
             * @param message WatchRequest message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.WatchRequest.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a WatchRequest message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.WatchRequest & rkv.v1.WatchRequest.$Shape} WatchRequest
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.WatchRequest & rkv.v1.WatchRequest.$Shape;
        }

        namespace WatchRequest {

            /** Properties of a WatchRequest. */
            interface $Properties {

                /** WatchRequest key */
                key?: (Uint8Array|null);

                /** WatchRequest isPrefix */
                isPrefix?: (boolean|null);

                /** WatchRequest initial */
                initial?: (boolean|null);

                /** WatchRequest resumeToken */
                resumeToken?: (string|null);

                /** WatchRequest database */
                database?: (number|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a WatchRequest. */
            type $Shape = rkv.v1.WatchRequest.$Properties;
        }

        /**
         * Properties of a WatchReply.
         * @deprecated Use rkv.v1.WatchReply.$Properties instead.
         */
        interface IWatchReply extends rkv.v1.WatchReply.$Properties {
        }

        /** Represents a WatchReply. */
        class WatchReply {

            /**
             * Constructs a new WatchReply.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.WatchReply.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** WatchReply events. */
            events: rkv.v1.WatchEvent.$Properties[];

            /**
             * Creates a new WatchReply instance using the specified properties.
             * @param [properties] Properties to set
             * @returns WatchReply instance
             */
            static create(properties: rkv.v1.WatchReply.$Shape): rkv.v1.WatchReply & rkv.v1.WatchReply.$Shape;
            static create(properties?: rkv.v1.WatchReply.$Properties): rkv.v1.WatchReply;

            /**
             * Encodes the specified WatchReply message. Does not implicitly {@link rkv.v1.WatchReply.verify|verify} messages.
             * @param message WatchReply message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.WatchReply.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a WatchReply message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.WatchReply & rkv.v1.WatchReply.$Shape} WatchReply
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.WatchReply & rkv.v1.WatchReply.$Shape;
        }

        namespace WatchReply {

            /** Properties of a WatchReply. */
            interface $Properties {

                /** WatchReply events */
                events?: (rkv.v1.WatchEvent.$Properties[]|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a WatchReply. */
            type $Shape = rkv.v1.WatchReply.$Properties;
        }

        /**
         * Properties of a WatchEvent.
         * @deprecated Use rkv.v1.WatchEvent.$Properties instead.
         */
        interface IWatchEvent extends rkv.v1.WatchEvent.$Properties {
        }

        /** Represents a WatchEvent. */
        class WatchEvent {

            /**
             * Constructs a new WatchEvent.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.WatchEvent.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** WatchEvent type. */
            type: rkv.v1.WatchEvent.Type;

            /** WatchEvent key. */
            key: Uint8Array;

            /** WatchEvent value. */
            value?: (Uint8Array|null);

            /** WatchEvent revision. */
            revision: number;

            /** WatchEvent token. */
            token: string;

            /** WatchEvent valueType. */
            valueType: string;

            /** WatchEvent isValueOmitted. */
            isValueOmitted: boolean;

            /** WatchEvent isInitial. */
            isInitial: boolean;

            /** WatchEvent firstSlot. */
            firstSlot: number;

            /** WatchEvent lastSlot. */
            lastSlot: number;

            /**
             * Creates a new WatchEvent instance using the specified properties.
             * @param [properties] Properties to set
             * @returns WatchEvent instance
             */
            static create(properties: rkv.v1.WatchEvent.$Shape): rkv.v1.WatchEvent & rkv.v1.WatchEvent.$Shape;
            static create(properties?: rkv.v1.WatchEvent.$Properties): rkv.v1.WatchEvent;

            /**
             * Encodes the specified WatchEvent message. Does not implicitly {@link rkv.v1.WatchEvent.verify|verify} messages.
             * @param message WatchEvent message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.WatchEvent.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a WatchEvent message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.WatchEvent & rkv.v1.WatchEvent.$Shape} WatchEvent
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.WatchEvent & rkv.v1.WatchEvent.$Shape;
        }

        namespace WatchEvent {

            /** Properties of a WatchEvent. */
            interface $Properties {

                /** WatchEvent type */
                type?: (rkv.v1.WatchEvent.Type|null);

                /** WatchEvent key */
                key?: (Uint8Array|null);

                /** WatchEvent value */
                value?: (Uint8Array|null);

                /** WatchEvent revision */
                revision?: (number|null);

                /** WatchEvent token */
                token?: (string|null);

                /** WatchEvent valueType */
                valueType?: (string|null);

                /** WatchEvent isValueOmitted */
                isValueOmitted?: (boolean|null);

                /** WatchEvent isInitial */
                isInitial?: (boolean|null);

                /** WatchEvent firstSlot */
                firstSlot?: (number|null);

                /** WatchEvent lastSlot */
                lastSlot?: (number|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a WatchEvent. */
            type $Shape = rkv.v1.WatchEvent.$Properties;

            /** Type enum. */
            enum Type {

                /** UNSPECIFIED value */
                UNSPECIFIED = 0,

                /** PUT value */
                PUT = 1,

                /** DELETE value */
                DELETE = 2,

                /** EXPIRE value */
                EXPIRE = 3,

                /** FLUSH value */
                FLUSH = 4,

                /** CREATED value */
                CREATED = 5,

                /** SYNCED value */
                SYNCED = 6,

                /** PROGRESS value */
                PROGRESS = 7
            }
        }

        /**
         * Properties of a ClientFrame.
         * @deprecated Use rkv.v1.ClientFrame.$Properties instead.
         */
        interface IClientFrame extends rkv.v1.ClientFrame.$Properties {
        }

        /** Represents a ClientFrame. */
        class ClientFrame {

            /**
             * Constructs a new ClientFrame.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.ClientFrame.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** ClientFrame session. */
            session: Uint8Array;

            /** ClientFrame requests. */
            requests: rkv.v1.Request.$Properties[];

            /**
             * Creates a new ClientFrame instance using the specified properties.
             * @param [properties] Properties to set
             * @returns ClientFrame instance
             */
            static create(properties: rkv.v1.ClientFrame.$Shape): rkv.v1.ClientFrame & rkv.v1.ClientFrame.$Shape;
            static create(properties?: rkv.v1.ClientFrame.$Properties): rkv.v1.ClientFrame;

            /**
             * Encodes the specified ClientFrame message. Does not implicitly {@link rkv.v1.ClientFrame.verify|verify} messages.
             * @param message ClientFrame message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.ClientFrame.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a ClientFrame message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.ClientFrame & rkv.v1.ClientFrame.$Shape} ClientFrame
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.ClientFrame & rkv.v1.ClientFrame.$Shape;
        }

        namespace ClientFrame {

            /** Properties of a ClientFrame. */
            interface $Properties {

                /** ClientFrame session */
                session?: (Uint8Array|null);

                /** ClientFrame requests */
                requests?: (rkv.v1.Request.$Properties[]|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a ClientFrame. */
            type $Shape = rkv.v1.ClientFrame.$Properties;
        }

        /** ReadMode enum. */
        enum ReadMode {

            /** LINEARIZABLE value */
            LINEARIZABLE = 0,

            /** FOLLOWER value */
            FOLLOWER = 1,

            /** LEASE value */
            LEASE = 2,

            /** STALE value */
            STALE = 3
        }

        /**
         * Properties of a Request.
         * @deprecated Use rkv.v1.Request.$Properties instead.
         */
        interface IRequest extends rkv.v1.Request.$Properties {
        }

        /** Represents a Request. */
        class Request {

            /**
             * Constructs a new Request.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.Request.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** Request id. */
            id: number;

            /** Request command. */
            command: string;

            /** Request database. */
            database: number;

            /** Request args. */
            args: Uint8Array[];

            /** Request sequence. */
            sequence: number;

            /** Request ackWatermark. */
            ackWatermark: number;

            /** Request firstAttemptMs. */
            firstAttemptMs: number;

            /** Request timeoutMs. */
            timeoutMs: number;

            /** Request read. */
            read: rkv.v1.ReadMode;

            /** Request maxStalenessMs. */
            maxStalenessMs: number;

            /** Request firstBucket. */
            firstBucket: number;

            /** Request endBucket. */
            endBucket: number;

            /**
             * Creates a new Request instance using the specified properties.
             * @param [properties] Properties to set
             * @returns Request instance
             */
            static create(properties: rkv.v1.Request.$Shape): rkv.v1.Request & rkv.v1.Request.$Shape;
            static create(properties?: rkv.v1.Request.$Properties): rkv.v1.Request;

            /**
             * Encodes the specified Request message. Does not implicitly {@link rkv.v1.Request.verify|verify} messages.
             * @param message Request message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.Request.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a Request message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.Request & rkv.v1.Request.$Shape} Request
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.Request & rkv.v1.Request.$Shape;
        }

        namespace Request {

            /** Properties of a Request. */
            interface $Properties {

                /** Request id */
                id?: (number|null);

                /** Request command */
                command?: (string|null);

                /** Request database */
                database?: (number|null);

                /** Request args */
                args?: (Uint8Array[]|null);

                /** Request sequence */
                sequence?: (number|null);

                /** Request ackWatermark */
                ackWatermark?: (number|null);

                /** Request firstAttemptMs */
                firstAttemptMs?: (number|null);

                /** Request timeoutMs */
                timeoutMs?: (number|null);

                /** Request read */
                read?: (rkv.v1.ReadMode|null);

                /** Request maxStalenessMs */
                maxStalenessMs?: (number|null);

                /** Request firstBucket */
                firstBucket?: (number|null);

                /** Request endBucket */
                endBucket?: (number|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a Request. */
            type $Shape = rkv.v1.Request.$Properties;
        }

        /**
         * Properties of a ServerFrame.
         * @deprecated Use rkv.v1.ServerFrame.$Properties instead.
         */
        interface IServerFrame extends rkv.v1.ServerFrame.$Properties {
        }

        /** Represents a ServerFrame. */
        class ServerFrame {

            /**
             * Constructs a new ServerFrame.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.ServerFrame.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** ServerFrame responses. */
            responses: rkv.v1.Response.$Properties[];

            /** ServerFrame topology. */
            topology?: (rkv.v1.Topology.$Properties|null);

            /** ServerFrame nowMs. */
            nowMs: number;

            /**
             * Creates a new ServerFrame instance using the specified properties.
             * @param [properties] Properties to set
             * @returns ServerFrame instance
             */
            static create(properties: rkv.v1.ServerFrame.$Shape): rkv.v1.ServerFrame & rkv.v1.ServerFrame.$Shape;
            static create(properties?: rkv.v1.ServerFrame.$Properties): rkv.v1.ServerFrame;

            /**
             * Encodes the specified ServerFrame message. Does not implicitly {@link rkv.v1.ServerFrame.verify|verify} messages.
             * @param message ServerFrame message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.ServerFrame.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a ServerFrame message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.ServerFrame & rkv.v1.ServerFrame.$Shape} ServerFrame
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.ServerFrame & rkv.v1.ServerFrame.$Shape;
        }

        namespace ServerFrame {

            /** Properties of a ServerFrame. */
            interface $Properties {

                /** ServerFrame responses */
                responses?: (rkv.v1.Response.$Properties[]|null);

                /** ServerFrame topology */
                topology?: (rkv.v1.Topology.$Properties|null);

                /** ServerFrame nowMs */
                nowMs?: (number|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a ServerFrame. */
            type $Shape = {
              responses?: rkv.v1.Response.$Shape[]|null;
              topology?: rkv.v1.Topology.$Shape|null;
              nowMs?: number|null;
              $unknowns?: Uint8Array[];
            };
        }

        /**
         * Properties of a Response.
         * @deprecated Use rkv.v1.Response.$Properties instead.
         */
        interface IResponse extends rkv.v1.Response.$Properties {
        }

        /** Represents a Response. */
        class Response {

            /**
             * Constructs a new Response.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.Response.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** Response id. */
            id: number;

            /** Response reply. */
            reply?: (rkv.v1.Reply.$Properties|null);

            /** Response error. */
            error?: (rkv.v1.Error.$Properties|null);

            /** Response result. */
            result?: ("reply"|"error");

            /**
             * Creates a new Response instance using the specified properties.
             * @param [properties] Properties to set
             * @returns Response instance
             */
            static create(properties: rkv.v1.Response.$Shape): rkv.v1.Response & rkv.v1.Response.$Shape;
            static create(properties?: rkv.v1.Response.$Properties): rkv.v1.Response;

            /**
             * Encodes the specified Response message. Does not implicitly {@link rkv.v1.Response.verify|verify} messages.
             * @param message Response message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.Response.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a Response message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.Response & rkv.v1.Response.$Shape} Response
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.Response & rkv.v1.Response.$Shape;
        }

        namespace Response {

            /** Properties of a Response. */
            interface $Properties {

                /** Response id */
                id?: (number|null);

                /** Response reply */
                reply?: (rkv.v1.Reply.$Properties|null);

                /** Response error */
                error?: (rkv.v1.Error.$Properties|null);

                /** Response result */
                result?: ("reply"|"error");

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Narrowed shape of a Response. */
            type $Shape = {
              id?: number|null;
              reply?: rkv.v1.Reply.$Shape|null;
              error?: rkv.v1.Error.$Shape|null;
              $unknowns?: Uint8Array[];
            } & (
              ({ result?: undefined; reply?: null; error?: null }|{ result?: "reply"; reply: rkv.v1.Reply.$Shape; error?: null }|{ result?: "error"; reply?: null; error: rkv.v1.Error.$Shape })
            );
        }

        /**
         * Properties of a Reply.
         * @deprecated Use rkv.v1.Reply.$Properties instead.
         */
        interface IReply extends rkv.v1.Reply.$Properties {
        }

        /** Represents a Reply. */
        class Reply {

            /**
             * Constructs a new Reply.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.Reply.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** Reply null. */
            null?: (rkv.v1.Empty.$Properties|null);

            /** Reply integer. */
            integer?: (number|null);

            /** Reply bulk. */
            bulk?: (Uint8Array|null);

            /** Reply status. */
            status?: (Uint8Array|null);

            /** Reply array. */
            array?: (rkv.v1.List.$Properties|null);

            /** Reply failure. */
            failure?: (rkv.v1.Failure.$Properties|null);

            /** Reply real. */
            real?: (number|null);

            /** Reply boolean. */
            boolean?: (boolean|null);

            /** Reply nullArray. */
            nullArray?: (rkv.v1.Empty.$Properties|null);

            /** Reply set. */
            set?: (rkv.v1.List.$Properties|null);

            /** Reply map. */
            map?: (rkv.v1.List.$Properties|null);

            /** Reply pairs. */
            pairs?: (rkv.v1.List.$Properties|null);

            /** Reply nestedMap. */
            nestedMap?: (rkv.v1.List.$Properties|null);

            /** Reply kind. */
            kind?: ("null"|"integer"|"bulk"|"status"|"array"|"failure"|"real"|"boolean"|"nullArray"|"set"|"map"|"pairs"|"nestedMap");

            /**
             * Creates a new Reply instance using the specified properties.
             * @param [properties] Properties to set
             * @returns Reply instance
             */
            static create(properties: rkv.v1.Reply.$Shape): rkv.v1.Reply & rkv.v1.Reply.$Shape;
            static create(properties?: rkv.v1.Reply.$Properties): rkv.v1.Reply;

            /**
             * Encodes the specified Reply message. Does not implicitly {@link rkv.v1.Reply.verify|verify} messages.
             * @param message Reply message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.Reply.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a Reply message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.Reply & rkv.v1.Reply.$Shape} Reply
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.Reply & rkv.v1.Reply.$Shape;
        }

        namespace Reply {

            /** Properties of a Reply. */
            interface $Properties {

                /** Reply null */
                "null"?: (rkv.v1.Empty.$Properties|null);

                /** Reply integer */
                integer?: (number|null);

                /** Reply bulk */
                bulk?: (Uint8Array|null);

                /** Reply status */
                status?: (Uint8Array|null);

                /** Reply array */
                array?: (rkv.v1.List.$Properties|null);

                /** Reply failure */
                failure?: (rkv.v1.Failure.$Properties|null);

                /** Reply real */
                real?: (number|null);

                /** Reply boolean */
                boolean?: (boolean|null);

                /** Reply nullArray */
                nullArray?: (rkv.v1.Empty.$Properties|null);

                /** Reply set */
                set?: (rkv.v1.List.$Properties|null);

                /** Reply map */
                map?: (rkv.v1.List.$Properties|null);

                /** Reply pairs */
                pairs?: (rkv.v1.List.$Properties|null);

                /** Reply nestedMap */
                nestedMap?: (rkv.v1.List.$Properties|null);

                /** Reply kind */
                kind?: ("null"|"integer"|"bulk"|"status"|"array"|"failure"|"real"|"boolean"|"nullArray"|"set"|"map"|"pairs"|"nestedMap");

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Narrowed shape of a Reply. */
            type $Shape = {
              "null"?: rkv.v1.Empty.$Shape|null;
              integer?: number|null;
              bulk?: Uint8Array|null;
              status?: Uint8Array|null;
              array?: rkv.v1.List.$Shape|null;
              failure?: rkv.v1.Failure.$Shape|null;
              real?: number|null;
              boolean?: boolean|null;
              nullArray?: rkv.v1.Empty.$Shape|null;
              set?: rkv.v1.List.$Shape|null;
              map?: rkv.v1.List.$Shape|null;
              pairs?: rkv.v1.List.$Shape|null;
              nestedMap?: rkv.v1.List.$Shape|null;
              $unknowns?: Uint8Array[];
            } & (
              ({ kind?: undefined; "null"?: null; integer?: null; bulk?: null; status?: null; array?: null; failure?: null; real?: null; boolean?: null; nullArray?: null; set?: null; map?: null; pairs?: null; nestedMap?: null }|{ kind?: "null"; "null": rkv.v1.Empty.$Shape; integer?: null; bulk?: null; status?: null; array?: null; failure?: null; real?: null; boolean?: null; nullArray?: null; set?: null; map?: null; pairs?: null; nestedMap?: null }|{ kind?: "integer"; "null"?: null; integer: number; bulk?: null; status?: null; array?: null; failure?: null; real?: null; boolean?: null; nullArray?: null; set?: null; map?: null; pairs?: null; nestedMap?: null }|{ kind?: "bulk"; "null"?: null; integer?: null; bulk: Uint8Array; status?: null; array?: null; failure?: null; real?: null; boolean?: null; nullArray?: null; set?: null; map?: null; pairs?: null; nestedMap?: null }|{ kind?: "status"; "null"?: null; integer?: null; bulk?: null; status: Uint8Array; array?: null; failure?: null; real?: null; boolean?: null; nullArray?: null; set?: null; map?: null; pairs?: null; nestedMap?: null }|{ kind?: "array"; "null"?: null; integer?: null; bulk?: null; status?: null; array: rkv.v1.List.$Shape; failure?: null; real?: null; boolean?: null; nullArray?: null; set?: null; map?: null; pairs?: null; nestedMap?: null }|{ kind?: "failure"; "null"?: null; integer?: null; bulk?: null; status?: null; array?: null; failure: rkv.v1.Failure.$Shape; real?: null; boolean?: null; nullArray?: null; set?: null; map?: null; pairs?: null; nestedMap?: null }|{ kind?: "real"; "null"?: null; integer?: null; bulk?: null; status?: null; array?: null; failure?: null; real: number; boolean?: null; nullArray?: null; set?: null; map?: null; pairs?: null; nestedMap?: null }|{ kind?: "boolean"; "null"?: null; integer?: null; bulk?: null; status?: null; array?: null; failure?: null; real?: null; boolean: boolean; nullArray?: null; set?: null; map?: null; pairs?: null; nestedMap?: null }|{ kind?: "nullArray"; "null"?: null; integer?: null; bulk?: null; status?: null; array?: null; failure?: null; real?: null; boolean?: null; nullArray: rkv.v1.Empty.$Shape; set?: null; map?: null; pairs?: null; nestedMap?: null }|{ kind?: "set"; "null"?: null; integer?: null; bulk?: null; status?: null; array?: null; failure?: null; real?: null; boolean?: null; nullArray?: null; set: rkv.v1.List.$Shape; map?: null; pairs?: null; nestedMap?: null }|{ kind?: "map"; "null"?: null; integer?: null; bulk?: null; status?: null; array?: null; failure?: null; real?: null; boolean?: null; nullArray?: null; set?: null; map: rkv.v1.List.$Shape; pairs?: null; nestedMap?: null }|{ kind?: "pairs"; "null"?: null; integer?: null; bulk?: null; status?: null; array?: null; failure?: null; real?: null; boolean?: null; nullArray?: null; set?: null; map?: null; pairs: rkv.v1.List.$Shape; nestedMap?: null }|{ kind?: "nestedMap"; "null"?: null; integer?: null; bulk?: null; status?: null; array?: null; failure?: null; real?: null; boolean?: null; nullArray?: null; set?: null; map?: null; pairs?: null; nestedMap: rkv.v1.List.$Shape })
            );
        }

        /**
         * Properties of an Empty.
         * @deprecated Use rkv.v1.Empty.$Properties instead.
         */
        interface IEmpty extends rkv.v1.Empty.$Properties {
        }

        /** Represents an Empty. */
        class Empty {

            /**
             * Constructs a new Empty.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.Empty.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /**
             * Creates a new Empty instance using the specified properties.
             * @param [properties] Properties to set
             * @returns Empty instance
             */
            static create(properties: rkv.v1.Empty.$Shape): rkv.v1.Empty & rkv.v1.Empty.$Shape;
            static create(properties?: rkv.v1.Empty.$Properties): rkv.v1.Empty;

            /**
             * Encodes the specified Empty message. Does not implicitly {@link rkv.v1.Empty.verify|verify} messages.
             * @param message Empty message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.Empty.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes an Empty message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.Empty & rkv.v1.Empty.$Shape} Empty
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.Empty & rkv.v1.Empty.$Shape;
        }

        namespace Empty {

            /** Properties of an Empty. */
            interface $Properties {

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of an Empty. */
            type $Shape = rkv.v1.Empty.$Properties;
        }

        /**
         * Properties of a List.
         * @deprecated Use rkv.v1.List.$Properties instead.
         */
        interface IList extends rkv.v1.List.$Properties {
        }

        /** Represents a List. */
        class List {

            /**
             * Constructs a new List.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.List.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** List items. */
            items: rkv.v1.Reply.$Properties[];

            /**
             * Creates a new List instance using the specified properties.
             * @param [properties] Properties to set
             * @returns List instance
             */
            static create(properties: rkv.v1.List.$Shape): rkv.v1.List & rkv.v1.List.$Shape;
            static create(properties?: rkv.v1.List.$Properties): rkv.v1.List;

            /**
             * Encodes the specified List message. Does not implicitly {@link rkv.v1.List.verify|verify} messages.
             * @param message List message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.List.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a List message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.List & rkv.v1.List.$Shape} List
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.List & rkv.v1.List.$Shape;
        }

        namespace List {

            /** Properties of a List. */
            interface $Properties {

                /** List items */
                items?: (rkv.v1.Reply.$Properties[]|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a List. */
            type $Shape = {
              items?: rkv.v1.Reply.$Shape[]|null;
              $unknowns?: Uint8Array[];
            };
        }

        /**
         * Properties of a Failure.
         * @deprecated Use rkv.v1.Failure.$Properties instead.
         */
        interface IFailure extends rkv.v1.Failure.$Properties {
        }

        /** Represents a Failure. */
        class Failure {

            /**
             * Constructs a new Failure.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.Failure.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** Failure code. */
            code: string;

            /** Failure text. */
            text: Uint8Array;

            /**
             * Creates a new Failure instance using the specified properties.
             * @param [properties] Properties to set
             * @returns Failure instance
             */
            static create(properties: rkv.v1.Failure.$Shape): rkv.v1.Failure & rkv.v1.Failure.$Shape;
            static create(properties?: rkv.v1.Failure.$Properties): rkv.v1.Failure;

            /**
             * Encodes the specified Failure message. Does not implicitly {@link rkv.v1.Failure.verify|verify} messages.
             * @param message Failure message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.Failure.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a Failure message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.Failure & rkv.v1.Failure.$Shape} Failure
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.Failure & rkv.v1.Failure.$Shape;
        }

        namespace Failure {

            /** Properties of a Failure. */
            interface $Properties {

                /** Failure code */
                code?: (string|null);

                /** Failure text */
                text?: (Uint8Array|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a Failure. */
            type $Shape = rkv.v1.Failure.$Properties;
        }

        /**
         * Properties of an Error.
         * @deprecated Use rkv.v1.Error.$Properties instead.
         */
        interface IError extends rkv.v1.Error.$Properties {
        }

        /** Represents an Error. */
        class Error {

            /**
             * Constructs a new Error.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.Error.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** Error code. */
            code: string;

            /** Error message. */
            message: string;

            /** Error retryable. */
            retryable: boolean;

            /** Error kind. */
            kind: string;

            /** Error shard. */
            shard?: (number|null);

            /** Error leader. */
            leader?: (rkv.v1.Leader.$Properties|null);

            /** Error hint. */
            hint?: (string|null);

            /**
             * Creates a new Error instance using the specified properties.
             * @param [properties] Properties to set
             * @returns Error instance
             */
            static create(properties: rkv.v1.Error.$Shape): rkv.v1.Error & rkv.v1.Error.$Shape;
            static create(properties?: rkv.v1.Error.$Properties): rkv.v1.Error;

            /**
             * Encodes the specified Error message. Does not implicitly {@link rkv.v1.Error.verify|verify} messages.
             * @param message Error message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.Error.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes an Error message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.Error & rkv.v1.Error.$Shape} Error
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.Error & rkv.v1.Error.$Shape;
        }

        namespace Error {

            /** Properties of an Error. */
            interface $Properties {

                /** Error code */
                code?: (string|null);

                /** Error message */
                message?: (string|null);

                /** Error retryable */
                retryable?: (boolean|null);

                /** Error kind */
                kind?: (string|null);

                /** Error shard */
                shard?: (number|null);

                /** Error leader */
                leader?: (rkv.v1.Leader.$Properties|null);

                /** Error hint */
                hint?: (string|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of an Error. */
            type $Shape = rkv.v1.Error.$Properties;
        }

        /**
         * Properties of a Leader.
         * @deprecated Use rkv.v1.Leader.$Properties instead.
         */
        interface ILeader extends rkv.v1.Leader.$Properties {
        }

        /** Represents a Leader. */
        class Leader {

            /**
             * Constructs a new Leader.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.Leader.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** Leader node. */
            node: number;

            /** Leader address. */
            address: string;

            /**
             * Creates a new Leader instance using the specified properties.
             * @param [properties] Properties to set
             * @returns Leader instance
             */
            static create(properties: rkv.v1.Leader.$Shape): rkv.v1.Leader & rkv.v1.Leader.$Shape;
            static create(properties?: rkv.v1.Leader.$Properties): rkv.v1.Leader;

            /**
             * Encodes the specified Leader message. Does not implicitly {@link rkv.v1.Leader.verify|verify} messages.
             * @param message Leader message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.Leader.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a Leader message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.Leader & rkv.v1.Leader.$Shape} Leader
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.Leader & rkv.v1.Leader.$Shape;
        }

        namespace Leader {

            /** Properties of a Leader. */
            interface $Properties {

                /** Leader node */
                node?: (number|null);

                /** Leader address */
                address?: (string|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a Leader. */
            type $Shape = rkv.v1.Leader.$Properties;
        }

        /**
         * Properties of a Topology.
         * @deprecated Use rkv.v1.Topology.$Properties instead.
         */
        interface ITopology extends rkv.v1.Topology.$Properties {
        }

        /** Represents a Topology. */
        class Topology {

            /**
             * Constructs a new Topology.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.Topology.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** Topology clusterId. */
            clusterId: string;

            /** Topology version. */
            version: number;

            /** Topology nodes. */
            nodes: rkv.v1.Topology.Node.$Properties[];

            /** Topology shards. */
            shards: rkv.v1.Topology.Shard.$Properties[];

            /**
             * Creates a new Topology instance using the specified properties.
             * @param [properties] Properties to set
             * @returns Topology instance
             */
            static create(properties: rkv.v1.Topology.$Shape): rkv.v1.Topology & rkv.v1.Topology.$Shape;
            static create(properties?: rkv.v1.Topology.$Properties): rkv.v1.Topology;

            /**
             * Encodes the specified Topology message. Does not implicitly {@link rkv.v1.Topology.verify|verify} messages.
             * @param message Topology message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.Topology.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a Topology message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.Topology & rkv.v1.Topology.$Shape} Topology
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.Topology & rkv.v1.Topology.$Shape;
        }

        namespace Topology {

            /** Properties of a Topology. */
            interface $Properties {

                /** Topology clusterId */
                clusterId?: (string|null);

                /** Topology version */
                version?: (number|null);

                /** Topology nodes */
                nodes?: (rkv.v1.Topology.Node.$Properties[]|null);

                /** Topology shards */
                shards?: (rkv.v1.Topology.Shard.$Properties[]|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a Topology. */
            type $Shape = rkv.v1.Topology.$Properties;

            /**
             * Properties of a Node.
             * @deprecated Use rkv.v1.Topology.Node.$Properties instead.
             */
            interface INode extends rkv.v1.Topology.Node.$Properties {
            }

            /** Represents a Node. */
            class Node {

                /**
                 * Constructs a new Node.
                 * @param [properties] Properties to set
                 */
                constructor(properties?: rkv.v1.Topology.Node.$Properties);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];

                /** Node id. */
                id: number;

                /** Node grpc. */
                grpc?: (string|null);

                /**
                 * Creates a new Node instance using the specified properties.
                 * @param [properties] Properties to set
                 * @returns Node instance
                 */
                static create(properties: rkv.v1.Topology.Node.$Shape): rkv.v1.Topology.Node & rkv.v1.Topology.Node.$Shape;
                static create(properties?: rkv.v1.Topology.Node.$Properties): rkv.v1.Topology.Node;

                /**
                 * Encodes the specified Node message. Does not implicitly {@link rkv.v1.Topology.Node.verify|verify} messages.
                 * @param message Node message or plain object to encode
                 * @param [writer] Writer to encode to
                 * @returns Writer
                 */
                static encode(message: rkv.v1.Topology.Node.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

                /**
                 * Decodes a Node message from the specified reader or buffer.
                 * @param reader Reader or buffer to decode from
                 * @param [length] Message length if known beforehand
                 * @returns {rkv.v1.Topology.Node & rkv.v1.Topology.Node.$Shape} Node
                 * @throws {Error} If the payload is not a reader or valid buffer
                 * @throws {$protobuf.util.ProtocolError} If required fields are missing
                 */
                static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.Topology.Node & rkv.v1.Topology.Node.$Shape;
            }

            namespace Node {

                /** Properties of a Node. */
                interface $Properties {

                    /** Node id */
                    id?: (number|null);

                    /** Node grpc */
                    grpc?: (string|null);

                    /** Unknown fields preserved while decoding when enabled */
                    $unknowns?: Uint8Array[];
                }

                /** Shape of a Node. */
                type $Shape = rkv.v1.Topology.Node.$Properties;
            }

            /**
             * Properties of a Shard.
             * @deprecated Use rkv.v1.Topology.Shard.$Properties instead.
             */
            interface IShard extends rkv.v1.Topology.Shard.$Properties {
            }

            /** Represents a Shard. */
            class Shard {

                /**
                 * Constructs a new Shard.
                 * @param [properties] Properties to set
                 */
                constructor(properties?: rkv.v1.Topology.Shard.$Properties);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];

                /** Shard id. */
                id: number;

                /** Shard firstBucket. */
                firstBucket: number;

                /** Shard lastBucket. */
                lastBucket: number;

                /** Shard rangeEpoch. */
                rangeEpoch: number;

                /** Shard leader. */
                leader?: (number|null);

                /**
                 * Creates a new Shard instance using the specified properties.
                 * @param [properties] Properties to set
                 * @returns Shard instance
                 */
                static create(properties: rkv.v1.Topology.Shard.$Shape): rkv.v1.Topology.Shard & rkv.v1.Topology.Shard.$Shape;
                static create(properties?: rkv.v1.Topology.Shard.$Properties): rkv.v1.Topology.Shard;

                /**
                 * Encodes the specified Shard message. Does not implicitly {@link rkv.v1.Topology.Shard.verify|verify} messages.
                 * @param message Shard message or plain object to encode
                 * @param [writer] Writer to encode to
                 * @returns Writer
                 */
                static encode(message: rkv.v1.Topology.Shard.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

                /**
                 * Decodes a Shard message from the specified reader or buffer.
                 * @param reader Reader or buffer to decode from
                 * @param [length] Message length if known beforehand
                 * @returns {rkv.v1.Topology.Shard & rkv.v1.Topology.Shard.$Shape} Shard
                 * @throws {Error} If the payload is not a reader or valid buffer
                 * @throws {$protobuf.util.ProtocolError} If required fields are missing
                 */
                static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.Topology.Shard & rkv.v1.Topology.Shard.$Shape;
            }

            namespace Shard {

                /** Properties of a Shard. */
                interface $Properties {

                    /** Shard id */
                    id?: (number|null);

                    /** Shard firstBucket */
                    firstBucket?: (number|null);

                    /** Shard lastBucket */
                    lastBucket?: (number|null);

                    /** Shard rangeEpoch */
                    rangeEpoch?: (number|null);

                    /** Shard leader */
                    leader?: (number|null);

                    /** Unknown fields preserved while decoding when enabled */
                    $unknowns?: Uint8Array[];
                }

                /** Shape of a Shard. */
                type $Shape = rkv.v1.Topology.Shard.$Properties;
            }
        }

        /**
         * Properties of a StatusRequest.
         * @deprecated Use rkv.v1.StatusRequest.$Properties instead.
         */
        interface IStatusRequest extends rkv.v1.StatusRequest.$Properties {
        }

        /** Represents a StatusRequest. */
        class StatusRequest {

            /**
             * Constructs a new StatusRequest.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.StatusRequest.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** StatusRequest timeoutMs. */
            timeoutMs: number;

            /**
             * Creates a new StatusRequest instance using the specified properties.
             * @param [properties] Properties to set
             * @returns StatusRequest instance
             */
            static create(properties: rkv.v1.StatusRequest.$Shape): rkv.v1.StatusRequest & rkv.v1.StatusRequest.$Shape;
            static create(properties?: rkv.v1.StatusRequest.$Properties): rkv.v1.StatusRequest;

            /**
             * Encodes the specified StatusRequest message. Does not implicitly {@link rkv.v1.StatusRequest.verify|verify} messages.
             * @param message StatusRequest message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.StatusRequest.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a StatusRequest message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.StatusRequest & rkv.v1.StatusRequest.$Shape} StatusRequest
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.StatusRequest & rkv.v1.StatusRequest.$Shape;
        }

        namespace StatusRequest {

            /** Properties of a StatusRequest. */
            interface $Properties {

                /** StatusRequest timeoutMs */
                timeoutMs?: (number|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a StatusRequest. */
            type $Shape = rkv.v1.StatusRequest.$Properties;
        }

        /**
         * Properties of a StatusReply.
         * @deprecated Use rkv.v1.StatusReply.$Properties instead.
         */
        interface IStatusReply extends rkv.v1.StatusReply.$Properties {
        }

        /** Represents a StatusReply. */
        class StatusReply {

            /**
             * Constructs a new StatusReply.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.StatusReply.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** StatusReply json. */
            json: string;

            /**
             * Creates a new StatusReply instance using the specified properties.
             * @param [properties] Properties to set
             * @returns StatusReply instance
             */
            static create(properties: rkv.v1.StatusReply.$Shape): rkv.v1.StatusReply & rkv.v1.StatusReply.$Shape;
            static create(properties?: rkv.v1.StatusReply.$Properties): rkv.v1.StatusReply;

            /**
             * Encodes the specified StatusReply message. Does not implicitly {@link rkv.v1.StatusReply.verify|verify} messages.
             * @param message StatusReply message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.StatusReply.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a StatusReply message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.StatusReply & rkv.v1.StatusReply.$Shape} StatusReply
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.StatusReply & rkv.v1.StatusReply.$Shape;
        }

        namespace StatusReply {

            /** Properties of a StatusReply. */
            interface $Properties {

                /** StatusReply json */
                json?: (string|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a StatusReply. */
            type $Shape = rkv.v1.StatusReply.$Properties;
        }

        /**
         * Properties of a ListNodesReply.
         * @deprecated Use rkv.v1.ListNodesReply.$Properties instead.
         */
        interface IListNodesReply extends rkv.v1.ListNodesReply.$Properties {
        }

        /** Represents a ListNodesReply. */
        class ListNodesReply {

            /**
             * Constructs a new ListNodesReply.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.ListNodesReply.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** ListNodesReply nodes. */
            nodes: rkv.v1.NodeStatus.$Properties[];

            /**
             * Creates a new ListNodesReply instance using the specified properties.
             * @param [properties] Properties to set
             * @returns ListNodesReply instance
             */
            static create(properties: rkv.v1.ListNodesReply.$Shape): rkv.v1.ListNodesReply & rkv.v1.ListNodesReply.$Shape;
            static create(properties?: rkv.v1.ListNodesReply.$Properties): rkv.v1.ListNodesReply;

            /**
             * Encodes the specified ListNodesReply message. Does not implicitly {@link rkv.v1.ListNodesReply.verify|verify} messages.
             * @param message ListNodesReply message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.ListNodesReply.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a ListNodesReply message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.ListNodesReply & rkv.v1.ListNodesReply.$Shape} ListNodesReply
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.ListNodesReply & rkv.v1.ListNodesReply.$Shape;
        }

        namespace ListNodesReply {

            /** Properties of a ListNodesReply. */
            interface $Properties {

                /** ListNodesReply nodes */
                nodes?: (rkv.v1.NodeStatus.$Properties[]|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a ListNodesReply. */
            type $Shape = rkv.v1.ListNodesReply.$Properties;
        }

        /**
         * Properties of a NodeStatus.
         * @deprecated Use rkv.v1.NodeStatus.$Properties instead.
         */
        interface INodeStatus extends rkv.v1.NodeStatus.$Properties {
        }

        /** Represents a NodeStatus. */
        class NodeStatus {

            /**
             * Constructs a new NodeStatus.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.NodeStatus.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** NodeStatus id. */
            id: number;

            /** NodeStatus state. */
            state: string;

            /** NodeStatus addresses. */
            addresses?: (rkv.v1.Addresses.$Properties|null);

            /** NodeStatus labels. */
            labels: { [k: string]: string };

            /** NodeStatus leaders. */
            leaders: number;

            /** NodeStatus replicas. */
            replicas: number;

            /** NodeStatus version. */
            version?: (string|null);

            /** NodeStatus uptimeMs. */
            uptimeMs?: (number|null);

            /**
             * Creates a new NodeStatus instance using the specified properties.
             * @param [properties] Properties to set
             * @returns NodeStatus instance
             */
            static create(properties: rkv.v1.NodeStatus.$Shape): rkv.v1.NodeStatus & rkv.v1.NodeStatus.$Shape;
            static create(properties?: rkv.v1.NodeStatus.$Properties): rkv.v1.NodeStatus;

            /**
             * Encodes the specified NodeStatus message. Does not implicitly {@link rkv.v1.NodeStatus.verify|verify} messages.
             * @param message NodeStatus message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.NodeStatus.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a NodeStatus message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.NodeStatus & rkv.v1.NodeStatus.$Shape} NodeStatus
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.NodeStatus & rkv.v1.NodeStatus.$Shape;
        }

        namespace NodeStatus {

            /** Properties of a NodeStatus. */
            interface $Properties {

                /** NodeStatus id */
                id?: (number|null);

                /** NodeStatus state */
                state?: (string|null);

                /** NodeStatus addresses */
                addresses?: (rkv.v1.Addresses.$Properties|null);

                /** NodeStatus labels */
                labels?: ({ [k: string]: string }|null);

                /** NodeStatus leaders */
                leaders?: (number|null);

                /** NodeStatus replicas */
                replicas?: (number|null);

                /** NodeStatus version */
                version?: (string|null);

                /** NodeStatus uptimeMs */
                uptimeMs?: (number|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a NodeStatus. */
            type $Shape = rkv.v1.NodeStatus.$Properties;
        }

        /**
         * Properties of an Addresses.
         * @deprecated Use rkv.v1.Addresses.$Properties instead.
         */
        interface IAddresses extends rkv.v1.Addresses.$Properties {
        }

        /** Represents an Addresses. */
        class Addresses {

            /**
             * Constructs a new Addresses.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.Addresses.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** Addresses grpc. */
            grpc: string;

            /** Addresses redis. */
            redis: string;

            /** Addresses http. */
            http: string;

            /** Addresses peer. */
            peer: string;

            /** Addresses redisCluster. */
            redisCluster: string;

            /**
             * Creates a new Addresses instance using the specified properties.
             * @param [properties] Properties to set
             * @returns Addresses instance
             */
            static create(properties: rkv.v1.Addresses.$Shape): rkv.v1.Addresses & rkv.v1.Addresses.$Shape;
            static create(properties?: rkv.v1.Addresses.$Properties): rkv.v1.Addresses;

            /**
             * Encodes the specified Addresses message. Does not implicitly {@link rkv.v1.Addresses.verify|verify} messages.
             * @param message Addresses message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.Addresses.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes an Addresses message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.Addresses & rkv.v1.Addresses.$Shape} Addresses
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.Addresses & rkv.v1.Addresses.$Shape;
        }

        namespace Addresses {

            /** Properties of an Addresses. */
            interface $Properties {

                /** Addresses grpc */
                grpc?: (string|null);

                /** Addresses redis */
                redis?: (string|null);

                /** Addresses http */
                http?: (string|null);

                /** Addresses peer */
                peer?: (string|null);

                /** Addresses redisCluster */
                redisCluster?: (string|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of an Addresses. */
            type $Shape = rkv.v1.Addresses.$Properties;
        }

        /**
         * Properties of a ListShardsReply.
         * @deprecated Use rkv.v1.ListShardsReply.$Properties instead.
         */
        interface IListShardsReply extends rkv.v1.ListShardsReply.$Properties {
        }

        /** Represents a ListShardsReply. */
        class ListShardsReply {

            /**
             * Constructs a new ListShardsReply.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.ListShardsReply.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** ListShardsReply shards. */
            shards: rkv.v1.ShardStatus.$Properties[];

            /**
             * Creates a new ListShardsReply instance using the specified properties.
             * @param [properties] Properties to set
             * @returns ListShardsReply instance
             */
            static create(properties: rkv.v1.ListShardsReply.$Shape): rkv.v1.ListShardsReply & rkv.v1.ListShardsReply.$Shape;
            static create(properties?: rkv.v1.ListShardsReply.$Properties): rkv.v1.ListShardsReply;

            /**
             * Encodes the specified ListShardsReply message. Does not implicitly {@link rkv.v1.ListShardsReply.verify|verify} messages.
             * @param message ListShardsReply message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.ListShardsReply.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a ListShardsReply message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.ListShardsReply & rkv.v1.ListShardsReply.$Shape} ListShardsReply
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.ListShardsReply & rkv.v1.ListShardsReply.$Shape;
        }

        namespace ListShardsReply {

            /** Properties of a ListShardsReply. */
            interface $Properties {

                /** ListShardsReply shards */
                shards?: (rkv.v1.ShardStatus.$Properties[]|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a ListShardsReply. */
            type $Shape = rkv.v1.ListShardsReply.$Properties;
        }

        /**
         * Properties of a ShardStatus.
         * @deprecated Use rkv.v1.ShardStatus.$Properties instead.
         */
        interface IShardStatus extends rkv.v1.ShardStatus.$Properties {
        }

        /** Represents a ShardStatus. */
        class ShardStatus {

            /**
             * Constructs a new ShardStatus.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.ShardStatus.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** ShardStatus id. */
            id: number;

            /** ShardStatus firstSlot. */
            firstSlot: number;

            /** ShardStatus lastSlot. */
            lastSlot: number;

            /** ShardStatus state. */
            state: string;

            /** ShardStatus leader. */
            leader?: (number|null);

            /** ShardStatus term. */
            term: number;

            /** ShardStatus commit. */
            commit: number;

            /** ShardStatus applied. */
            applied: number;

            /** ShardStatus keys. */
            keys: number;

            /** ShardStatus bytes. */
            bytes: number;

            /** ShardStatus members. */
            members: rkv.v1.MemberStatus.$Properties[];

            /**
             * Creates a new ShardStatus instance using the specified properties.
             * @param [properties] Properties to set
             * @returns ShardStatus instance
             */
            static create(properties: rkv.v1.ShardStatus.$Shape): rkv.v1.ShardStatus & rkv.v1.ShardStatus.$Shape;
            static create(properties?: rkv.v1.ShardStatus.$Properties): rkv.v1.ShardStatus;

            /**
             * Encodes the specified ShardStatus message. Does not implicitly {@link rkv.v1.ShardStatus.verify|verify} messages.
             * @param message ShardStatus message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.ShardStatus.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a ShardStatus message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.ShardStatus & rkv.v1.ShardStatus.$Shape} ShardStatus
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.ShardStatus & rkv.v1.ShardStatus.$Shape;
        }

        namespace ShardStatus {

            /** Properties of a ShardStatus. */
            interface $Properties {

                /** ShardStatus id */
                id?: (number|null);

                /** ShardStatus firstSlot */
                firstSlot?: (number|null);

                /** ShardStatus lastSlot */
                lastSlot?: (number|null);

                /** ShardStatus state */
                state?: (string|null);

                /** ShardStatus leader */
                leader?: (number|null);

                /** ShardStatus term */
                term?: (number|null);

                /** ShardStatus commit */
                commit?: (number|null);

                /** ShardStatus applied */
                applied?: (number|null);

                /** ShardStatus keys */
                keys?: (number|null);

                /** ShardStatus bytes */
                bytes?: (number|null);

                /** ShardStatus members */
                members?: (rkv.v1.MemberStatus.$Properties[]|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a ShardStatus. */
            type $Shape = rkv.v1.ShardStatus.$Properties;
        }

        /**
         * Properties of a MemberStatus.
         * @deprecated Use rkv.v1.MemberStatus.$Properties instead.
         */
        interface IMemberStatus extends rkv.v1.MemberStatus.$Properties {
        }

        /** Represents a MemberStatus. */
        class MemberStatus {

            /**
             * Constructs a new MemberStatus.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.MemberStatus.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** MemberStatus node. */
            node: number;

            /** MemberStatus role. */
            role: string;

            /** MemberStatus state. */
            state: string;

            /** MemberStatus lag. */
            lag: number;

            /**
             * Creates a new MemberStatus instance using the specified properties.
             * @param [properties] Properties to set
             * @returns MemberStatus instance
             */
            static create(properties: rkv.v1.MemberStatus.$Shape): rkv.v1.MemberStatus & rkv.v1.MemberStatus.$Shape;
            static create(properties?: rkv.v1.MemberStatus.$Properties): rkv.v1.MemberStatus;

            /**
             * Encodes the specified MemberStatus message. Does not implicitly {@link rkv.v1.MemberStatus.verify|verify} messages.
             * @param message MemberStatus message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.MemberStatus.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a MemberStatus message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.MemberStatus & rkv.v1.MemberStatus.$Shape} MemberStatus
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.MemberStatus & rkv.v1.MemberStatus.$Shape;
        }

        namespace MemberStatus {

            /** Properties of a MemberStatus. */
            interface $Properties {

                /** MemberStatus node */
                node?: (number|null);

                /** MemberStatus role */
                role?: (string|null);

                /** MemberStatus state */
                state?: (string|null);

                /** MemberStatus lag */
                lag?: (number|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a MemberStatus. */
            type $Shape = rkv.v1.MemberStatus.$Properties;
        }

        /**
         * Properties of a WatchTopologyRequest.
         * @deprecated Use rkv.v1.WatchTopologyRequest.$Properties instead.
         */
        interface IWatchTopologyRequest extends rkv.v1.WatchTopologyRequest.$Properties {
        }

        /** Represents a WatchTopologyRequest. */
        class WatchTopologyRequest {

            /**
             * Constructs a new WatchTopologyRequest.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.WatchTopologyRequest.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /**
             * Creates a new WatchTopologyRequest instance using the specified properties.
             * @param [properties] Properties to set
             * @returns WatchTopologyRequest instance
             */
            static create(properties: rkv.v1.WatchTopologyRequest.$Shape): rkv.v1.WatchTopologyRequest & rkv.v1.WatchTopologyRequest.$Shape;
            static create(properties?: rkv.v1.WatchTopologyRequest.$Properties): rkv.v1.WatchTopologyRequest;

            /**
             * Encodes the specified WatchTopologyRequest message. Does not implicitly {@link rkv.v1.WatchTopologyRequest.verify|verify} messages.
             * @param message WatchTopologyRequest message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.WatchTopologyRequest.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a WatchTopologyRequest message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.WatchTopologyRequest & rkv.v1.WatchTopologyRequest.$Shape} WatchTopologyRequest
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.WatchTopologyRequest & rkv.v1.WatchTopologyRequest.$Shape;
        }

        namespace WatchTopologyRequest {

            /** Properties of a WatchTopologyRequest. */
            interface $Properties {

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a WatchTopologyRequest. */
            type $Shape = rkv.v1.WatchTopologyRequest.$Properties;
        }

        /**
         * Properties of a TransferLeaderRequest.
         * @deprecated Use rkv.v1.TransferLeaderRequest.$Properties instead.
         */
        interface ITransferLeaderRequest extends rkv.v1.TransferLeaderRequest.$Properties {
        }

        /** Represents a TransferLeaderRequest. */
        class TransferLeaderRequest {

            /**
             * Constructs a new TransferLeaderRequest.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.TransferLeaderRequest.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** TransferLeaderRequest shard. */
            shard: number;

            /** TransferLeaderRequest toNode. */
            toNode: number;

            /** TransferLeaderRequest timeoutMs. */
            timeoutMs: number;

            /**
             * Creates a new TransferLeaderRequest instance using the specified properties.
             * @param [properties] Properties to set
             * @returns TransferLeaderRequest instance
             */
            static create(properties: rkv.v1.TransferLeaderRequest.$Shape): rkv.v1.TransferLeaderRequest & rkv.v1.TransferLeaderRequest.$Shape;
            static create(properties?: rkv.v1.TransferLeaderRequest.$Properties): rkv.v1.TransferLeaderRequest;

            /**
             * Encodes the specified TransferLeaderRequest message. Does not implicitly {@link rkv.v1.TransferLeaderRequest.verify|verify} messages.
             * @param message TransferLeaderRequest message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.TransferLeaderRequest.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a TransferLeaderRequest message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.TransferLeaderRequest & rkv.v1.TransferLeaderRequest.$Shape} TransferLeaderRequest
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.TransferLeaderRequest & rkv.v1.TransferLeaderRequest.$Shape;
        }

        namespace TransferLeaderRequest {

            /** Properties of a TransferLeaderRequest. */
            interface $Properties {

                /** TransferLeaderRequest shard */
                shard?: (number|null);

                /** TransferLeaderRequest toNode */
                toNode?: (number|null);

                /** TransferLeaderRequest timeoutMs */
                timeoutMs?: (number|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a TransferLeaderRequest. */
            type $Shape = rkv.v1.TransferLeaderRequest.$Properties;
        }

        /**
         * Properties of a TransferLeaderReply.
         * @deprecated Use rkv.v1.TransferLeaderReply.$Properties instead.
         */
        interface ITransferLeaderReply extends rkv.v1.TransferLeaderReply.$Properties {
        }

        /** Represents a TransferLeaderReply. */
        class TransferLeaderReply {

            /**
             * Constructs a new TransferLeaderReply.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.TransferLeaderReply.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /**
             * Creates a new TransferLeaderReply instance using the specified properties.
             * @param [properties] Properties to set
             * @returns TransferLeaderReply instance
             */
            static create(properties: rkv.v1.TransferLeaderReply.$Shape): rkv.v1.TransferLeaderReply & rkv.v1.TransferLeaderReply.$Shape;
            static create(properties?: rkv.v1.TransferLeaderReply.$Properties): rkv.v1.TransferLeaderReply;

            /**
             * Encodes the specified TransferLeaderReply message. Does not implicitly {@link rkv.v1.TransferLeaderReply.verify|verify} messages.
             * @param message TransferLeaderReply message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.TransferLeaderReply.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a TransferLeaderReply message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.TransferLeaderReply & rkv.v1.TransferLeaderReply.$Shape} TransferLeaderReply
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.TransferLeaderReply & rkv.v1.TransferLeaderReply.$Shape;
        }

        namespace TransferLeaderReply {

            /** Properties of a TransferLeaderReply. */
            interface $Properties {

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a TransferLeaderReply. */
            type $Shape = rkv.v1.TransferLeaderReply.$Properties;
        }

        /**
         * Properties of a ProbeRequest.
         * @deprecated Use rkv.v1.ProbeRequest.$Properties instead.
         */
        interface IProbeRequest extends rkv.v1.ProbeRequest.$Properties {
        }

        /** Represents a ProbeRequest. */
        class ProbeRequest {

            /**
             * Constructs a new ProbeRequest.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.ProbeRequest.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** ProbeRequest timeoutMs. */
            timeoutMs: number;

            /**
             * Creates a new ProbeRequest instance using the specified properties.
             * @param [properties] Properties to set
             * @returns ProbeRequest instance
             */
            static create(properties: rkv.v1.ProbeRequest.$Shape): rkv.v1.ProbeRequest & rkv.v1.ProbeRequest.$Shape;
            static create(properties?: rkv.v1.ProbeRequest.$Properties): rkv.v1.ProbeRequest;

            /**
             * Encodes the specified ProbeRequest message. Does not implicitly {@link rkv.v1.ProbeRequest.verify|verify} messages.
             * @param message ProbeRequest message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.ProbeRequest.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a ProbeRequest message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.ProbeRequest & rkv.v1.ProbeRequest.$Shape} ProbeRequest
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.ProbeRequest & rkv.v1.ProbeRequest.$Shape;
        }

        namespace ProbeRequest {

            /** Properties of a ProbeRequest. */
            interface $Properties {

                /** ProbeRequest timeoutMs */
                timeoutMs?: (number|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a ProbeRequest. */
            type $Shape = rkv.v1.ProbeRequest.$Properties;
        }

        /**
         * Properties of a ProbeReply.
         * @deprecated Use rkv.v1.ProbeReply.$Properties instead.
         */
        interface IProbeReply extends rkv.v1.ProbeReply.$Properties {
        }

        /** Represents a ProbeReply. */
        class ProbeReply {

            /**
             * Constructs a new ProbeReply.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.ProbeReply.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** ProbeReply shards. */
            shards: number[];

            /**
             * Creates a new ProbeReply instance using the specified properties.
             * @param [properties] Properties to set
             * @returns ProbeReply instance
             */
            static create(properties: rkv.v1.ProbeReply.$Shape): rkv.v1.ProbeReply & rkv.v1.ProbeReply.$Shape;
            static create(properties?: rkv.v1.ProbeReply.$Properties): rkv.v1.ProbeReply;

            /**
             * Encodes the specified ProbeReply message. Does not implicitly {@link rkv.v1.ProbeReply.verify|verify} messages.
             * @param message ProbeReply message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.ProbeReply.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a ProbeReply message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.ProbeReply & rkv.v1.ProbeReply.$Shape} ProbeReply
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.ProbeReply & rkv.v1.ProbeReply.$Shape;
        }

        namespace ProbeReply {

            /** Properties of a ProbeReply. */
            interface $Properties {

                /** ProbeReply shards */
                shards?: (number[]|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a ProbeReply. */
            type $Shape = rkv.v1.ProbeReply.$Properties;
        }

        /**
         * Properties of a ListUsersRequest.
         * @deprecated Use rkv.v1.ListUsersRequest.$Properties instead.
         */
        interface IListUsersRequest extends rkv.v1.ListUsersRequest.$Properties {
        }

        /** Represents a ListUsersRequest. */
        class ListUsersRequest {

            /**
             * Constructs a new ListUsersRequest.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.ListUsersRequest.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /**
             * Creates a new ListUsersRequest instance using the specified properties.
             * @param [properties] Properties to set
             * @returns ListUsersRequest instance
             */
            static create(properties: rkv.v1.ListUsersRequest.$Shape): rkv.v1.ListUsersRequest & rkv.v1.ListUsersRequest.$Shape;
            static create(properties?: rkv.v1.ListUsersRequest.$Properties): rkv.v1.ListUsersRequest;

            /**
             * Encodes the specified ListUsersRequest message. Does not implicitly {@link rkv.v1.ListUsersRequest.verify|verify} messages.
             * @param message ListUsersRequest message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.ListUsersRequest.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a ListUsersRequest message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.ListUsersRequest & rkv.v1.ListUsersRequest.$Shape} ListUsersRequest
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.ListUsersRequest & rkv.v1.ListUsersRequest.$Shape;
        }

        namespace ListUsersRequest {

            /** Properties of a ListUsersRequest. */
            interface $Properties {

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a ListUsersRequest. */
            type $Shape = rkv.v1.ListUsersRequest.$Properties;
        }

        /**
         * Properties of a UserJson.
         * @deprecated Use rkv.v1.UserJson.$Properties instead.
         */
        interface IUserJson extends rkv.v1.UserJson.$Properties {
        }

        /** Represents a UserJson. */
        class UserJson {

            /**
             * Constructs a new UserJson.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.UserJson.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** UserJson json. */
            json: string;

            /**
             * Creates a new UserJson instance using the specified properties.
             * @param [properties] Properties to set
             * @returns UserJson instance
             */
            static create(properties: rkv.v1.UserJson.$Shape): rkv.v1.UserJson & rkv.v1.UserJson.$Shape;
            static create(properties?: rkv.v1.UserJson.$Properties): rkv.v1.UserJson;

            /**
             * Encodes the specified UserJson message. Does not implicitly {@link rkv.v1.UserJson.verify|verify} messages.
             * @param message UserJson message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.UserJson.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a UserJson message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.UserJson & rkv.v1.UserJson.$Shape} UserJson
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.UserJson & rkv.v1.UserJson.$Shape;
        }

        namespace UserJson {

            /** Properties of a UserJson. */
            interface $Properties {

                /** UserJson json */
                json?: (string|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a UserJson. */
            type $Shape = rkv.v1.UserJson.$Properties;
        }

        /**
         * Properties of an OptionsRequest.
         * @deprecated Use rkv.v1.OptionsRequest.$Properties instead.
         */
        interface IOptionsRequest extends rkv.v1.OptionsRequest.$Properties {
        }

        /** Represents an OptionsRequest. */
        class OptionsRequest {

            /**
             * Constructs a new OptionsRequest.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.OptionsRequest.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /**
             * Creates a new OptionsRequest instance using the specified properties.
             * @param [properties] Properties to set
             * @returns OptionsRequest instance
             */
            static create(properties: rkv.v1.OptionsRequest.$Shape): rkv.v1.OptionsRequest & rkv.v1.OptionsRequest.$Shape;
            static create(properties?: rkv.v1.OptionsRequest.$Properties): rkv.v1.OptionsRequest;

            /**
             * Encodes the specified OptionsRequest message. Does not implicitly {@link rkv.v1.OptionsRequest.verify|verify} messages.
             * @param message OptionsRequest message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.OptionsRequest.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes an OptionsRequest message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.OptionsRequest & rkv.v1.OptionsRequest.$Shape} OptionsRequest
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.OptionsRequest & rkv.v1.OptionsRequest.$Shape;
        }

        namespace OptionsRequest {

            /** Properties of an OptionsRequest. */
            interface $Properties {

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of an OptionsRequest. */
            type $Shape = rkv.v1.OptionsRequest.$Properties;
        }

        /**
         * Properties of an OptionsReply.
         * @deprecated Use rkv.v1.OptionsReply.$Properties instead.
         */
        interface IOptionsReply extends rkv.v1.OptionsReply.$Properties {
        }

        /** Represents an OptionsReply. */
        class OptionsReply {

            /**
             * Constructs a new OptionsReply.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.OptionsReply.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** OptionsReply json. */
            json: string;

            /**
             * Creates a new OptionsReply instance using the specified properties.
             * @param [properties] Properties to set
             * @returns OptionsReply instance
             */
            static create(properties: rkv.v1.OptionsReply.$Shape): rkv.v1.OptionsReply & rkv.v1.OptionsReply.$Shape;
            static create(properties?: rkv.v1.OptionsReply.$Properties): rkv.v1.OptionsReply;

            /**
             * Encodes the specified OptionsReply message. Does not implicitly {@link rkv.v1.OptionsReply.verify|verify} messages.
             * @param message OptionsReply message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.OptionsReply.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes an OptionsReply message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.OptionsReply & rkv.v1.OptionsReply.$Shape} OptionsReply
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.OptionsReply & rkv.v1.OptionsReply.$Shape;
        }

        namespace OptionsReply {

            /** Properties of an OptionsReply. */
            interface $Properties {

                /** OptionsReply json */
                json?: (string|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of an OptionsReply. */
            type $Shape = rkv.v1.OptionsReply.$Properties;
        }

        /**
         * Properties of a JobOptions.
         * @deprecated Use rkv.v1.JobOptions.$Properties instead.
         */
        interface IJobOptions extends rkv.v1.JobOptions.$Properties {
        }

        /** Represents a JobOptions. */
        class JobOptions {

            /**
             * Constructs a new JobOptions.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.JobOptions.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** JobOptions idempotencyKey. */
            idempotencyKey: string;

            /** JobOptions dryRun. */
            dryRun: boolean;

            /**
             * Creates a new JobOptions instance using the specified properties.
             * @param [properties] Properties to set
             * @returns JobOptions instance
             */
            static create(properties: rkv.v1.JobOptions.$Shape): rkv.v1.JobOptions & rkv.v1.JobOptions.$Shape;
            static create(properties?: rkv.v1.JobOptions.$Properties): rkv.v1.JobOptions;

            /**
             * Encodes the specified JobOptions message. Does not implicitly {@link rkv.v1.JobOptions.verify|verify} messages.
             * @param message JobOptions message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.JobOptions.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a JobOptions message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.JobOptions & rkv.v1.JobOptions.$Shape} JobOptions
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.JobOptions & rkv.v1.JobOptions.$Shape;
        }

        namespace JobOptions {

            /** Properties of a JobOptions. */
            interface $Properties {

                /** JobOptions idempotencyKey */
                idempotencyKey?: (string|null);

                /** JobOptions dryRun */
                dryRun?: (boolean|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a JobOptions. */
            type $Shape = rkv.v1.JobOptions.$Properties;
        }

        /**
         * Properties of a CreateShardRequest.
         * @deprecated Use rkv.v1.CreateShardRequest.$Properties instead.
         */
        interface ICreateShardRequest extends rkv.v1.CreateShardRequest.$Properties {
        }

        /** Represents a CreateShardRequest. */
        class CreateShardRequest {

            /**
             * Constructs a new CreateShardRequest.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.CreateShardRequest.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** CreateShardRequest firstSlot. */
            firstSlot: number;

            /** CreateShardRequest lastSlot. */
            lastSlot: number;

            /** CreateShardRequest nodes. */
            nodes: number[];

            /** CreateShardRequest options. */
            options?: (rkv.v1.JobOptions.$Properties|null);

            /**
             * Creates a new CreateShardRequest instance using the specified properties.
             * @param [properties] Properties to set
             * @returns CreateShardRequest instance
             */
            static create(properties: rkv.v1.CreateShardRequest.$Shape): rkv.v1.CreateShardRequest & rkv.v1.CreateShardRequest.$Shape;
            static create(properties?: rkv.v1.CreateShardRequest.$Properties): rkv.v1.CreateShardRequest;

            /**
             * Encodes the specified CreateShardRequest message. Does not implicitly {@link rkv.v1.CreateShardRequest.verify|verify} messages.
             * @param message CreateShardRequest message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.CreateShardRequest.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a CreateShardRequest message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.CreateShardRequest & rkv.v1.CreateShardRequest.$Shape} CreateShardRequest
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.CreateShardRequest & rkv.v1.CreateShardRequest.$Shape;
        }

        namespace CreateShardRequest {

            /** Properties of a CreateShardRequest. */
            interface $Properties {

                /** CreateShardRequest firstSlot */
                firstSlot?: (number|null);

                /** CreateShardRequest lastSlot */
                lastSlot?: (number|null);

                /** CreateShardRequest nodes */
                nodes?: (number[]|null);

                /** CreateShardRequest options */
                options?: (rkv.v1.JobOptions.$Properties|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a CreateShardRequest. */
            type $Shape = rkv.v1.CreateShardRequest.$Properties;
        }

        /**
         * Properties of a SplitShardRequest.
         * @deprecated Use rkv.v1.SplitShardRequest.$Properties instead.
         */
        interface ISplitShardRequest extends rkv.v1.SplitShardRequest.$Properties {
        }

        /** Represents a SplitShardRequest. */
        class SplitShardRequest {

            /**
             * Constructs a new SplitShardRequest.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.SplitShardRequest.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** SplitShardRequest shard. */
            shard: number;

            /** SplitShardRequest at. */
            at?: (number|null);

            /** SplitShardRequest into. */
            into?: (number|null);

            /** SplitShardRequest options. */
            options?: (rkv.v1.JobOptions.$Properties|null);

            /**
             * Creates a new SplitShardRequest instance using the specified properties.
             * @param [properties] Properties to set
             * @returns SplitShardRequest instance
             */
            static create(properties: rkv.v1.SplitShardRequest.$Shape): rkv.v1.SplitShardRequest & rkv.v1.SplitShardRequest.$Shape;
            static create(properties?: rkv.v1.SplitShardRequest.$Properties): rkv.v1.SplitShardRequest;

            /**
             * Encodes the specified SplitShardRequest message. Does not implicitly {@link rkv.v1.SplitShardRequest.verify|verify} messages.
             * @param message SplitShardRequest message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.SplitShardRequest.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a SplitShardRequest message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.SplitShardRequest & rkv.v1.SplitShardRequest.$Shape} SplitShardRequest
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.SplitShardRequest & rkv.v1.SplitShardRequest.$Shape;
        }

        namespace SplitShardRequest {

            /** Properties of a SplitShardRequest. */
            interface $Properties {

                /** SplitShardRequest shard */
                shard?: (number|null);

                /** SplitShardRequest at */
                at?: (number|null);

                /** SplitShardRequest into */
                into?: (number|null);

                /** SplitShardRequest options */
                options?: (rkv.v1.JobOptions.$Properties|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a SplitShardRequest. */
            type $Shape = rkv.v1.SplitShardRequest.$Properties;
        }

        /**
         * Properties of a MergeShardsRequest.
         * @deprecated Use rkv.v1.MergeShardsRequest.$Properties instead.
         */
        interface IMergeShardsRequest extends rkv.v1.MergeShardsRequest.$Properties {
        }

        /** Represents a MergeShardsRequest. */
        class MergeShardsRequest {

            /**
             * Constructs a new MergeShardsRequest.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.MergeShardsRequest.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** MergeShardsRequest target. */
            target: number;

            /** MergeShardsRequest source. */
            source: number;

            /** MergeShardsRequest options. */
            options?: (rkv.v1.JobOptions.$Properties|null);

            /**
             * Creates a new MergeShardsRequest instance using the specified properties.
             * @param [properties] Properties to set
             * @returns MergeShardsRequest instance
             */
            static create(properties: rkv.v1.MergeShardsRequest.$Shape): rkv.v1.MergeShardsRequest & rkv.v1.MergeShardsRequest.$Shape;
            static create(properties?: rkv.v1.MergeShardsRequest.$Properties): rkv.v1.MergeShardsRequest;

            /**
             * Encodes the specified MergeShardsRequest message. Does not implicitly {@link rkv.v1.MergeShardsRequest.verify|verify} messages.
             * @param message MergeShardsRequest message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.MergeShardsRequest.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a MergeShardsRequest message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.MergeShardsRequest & rkv.v1.MergeShardsRequest.$Shape} MergeShardsRequest
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.MergeShardsRequest & rkv.v1.MergeShardsRequest.$Shape;
        }

        namespace MergeShardsRequest {

            /** Properties of a MergeShardsRequest. */
            interface $Properties {

                /** MergeShardsRequest target */
                target?: (number|null);

                /** MergeShardsRequest source */
                source?: (number|null);

                /** MergeShardsRequest options */
                options?: (rkv.v1.JobOptions.$Properties|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a MergeShardsRequest. */
            type $Shape = rkv.v1.MergeShardsRequest.$Properties;
        }

        /**
         * Properties of a MoveReplicaRequest.
         * @deprecated Use rkv.v1.MoveReplicaRequest.$Properties instead.
         */
        interface IMoveReplicaRequest extends rkv.v1.MoveReplicaRequest.$Properties {
        }

        /** Represents a MoveReplicaRequest. */
        class MoveReplicaRequest {

            /**
             * Constructs a new MoveReplicaRequest.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.MoveReplicaRequest.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** MoveReplicaRequest shard. */
            shard: number;

            /** MoveReplicaRequest fromNode. */
            fromNode: number;

            /** MoveReplicaRequest toNode. */
            toNode: number;

            /** MoveReplicaRequest options. */
            options?: (rkv.v1.JobOptions.$Properties|null);

            /**
             * Creates a new MoveReplicaRequest instance using the specified properties.
             * @param [properties] Properties to set
             * @returns MoveReplicaRequest instance
             */
            static create(properties: rkv.v1.MoveReplicaRequest.$Shape): rkv.v1.MoveReplicaRequest & rkv.v1.MoveReplicaRequest.$Shape;
            static create(properties?: rkv.v1.MoveReplicaRequest.$Properties): rkv.v1.MoveReplicaRequest;

            /**
             * Encodes the specified MoveReplicaRequest message. Does not implicitly {@link rkv.v1.MoveReplicaRequest.verify|verify} messages.
             * @param message MoveReplicaRequest message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.MoveReplicaRequest.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a MoveReplicaRequest message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.MoveReplicaRequest & rkv.v1.MoveReplicaRequest.$Shape} MoveReplicaRequest
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.MoveReplicaRequest & rkv.v1.MoveReplicaRequest.$Shape;
        }

        namespace MoveReplicaRequest {

            /** Properties of a MoveReplicaRequest. */
            interface $Properties {

                /** MoveReplicaRequest shard */
                shard?: (number|null);

                /** MoveReplicaRequest fromNode */
                fromNode?: (number|null);

                /** MoveReplicaRequest toNode */
                toNode?: (number|null);

                /** MoveReplicaRequest options */
                options?: (rkv.v1.JobOptions.$Properties|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a MoveReplicaRequest. */
            type $Shape = rkv.v1.MoveReplicaRequest.$Properties;
        }

        /**
         * Properties of a DrainNodeRequest.
         * @deprecated Use rkv.v1.DrainNodeRequest.$Properties instead.
         */
        interface IDrainNodeRequest extends rkv.v1.DrainNodeRequest.$Properties {
        }

        /** Represents a DrainNodeRequest. */
        class DrainNodeRequest {

            /**
             * Constructs a new DrainNodeRequest.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.DrainNodeRequest.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** DrainNodeRequest node. */
            node: number;

            /** DrainNodeRequest options. */
            options?: (rkv.v1.JobOptions.$Properties|null);

            /**
             * Creates a new DrainNodeRequest instance using the specified properties.
             * @param [properties] Properties to set
             * @returns DrainNodeRequest instance
             */
            static create(properties: rkv.v1.DrainNodeRequest.$Shape): rkv.v1.DrainNodeRequest & rkv.v1.DrainNodeRequest.$Shape;
            static create(properties?: rkv.v1.DrainNodeRequest.$Properties): rkv.v1.DrainNodeRequest;

            /**
             * Encodes the specified DrainNodeRequest message. Does not implicitly {@link rkv.v1.DrainNodeRequest.verify|verify} messages.
             * @param message DrainNodeRequest message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.DrainNodeRequest.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a DrainNodeRequest message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.DrainNodeRequest & rkv.v1.DrainNodeRequest.$Shape} DrainNodeRequest
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.DrainNodeRequest & rkv.v1.DrainNodeRequest.$Shape;
        }

        namespace DrainNodeRequest {

            /** Properties of a DrainNodeRequest. */
            interface $Properties {

                /** DrainNodeRequest node */
                node?: (number|null);

                /** DrainNodeRequest options */
                options?: (rkv.v1.JobOptions.$Properties|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a DrainNodeRequest. */
            type $Shape = rkv.v1.DrainNodeRequest.$Properties;
        }

        /**
         * Properties of a StartJobRequest.
         * @deprecated Use rkv.v1.StartJobRequest.$Properties instead.
         */
        interface IStartJobRequest extends rkv.v1.StartJobRequest.$Properties {
        }

        /** Represents a StartJobRequest. */
        class StartJobRequest {

            /**
             * Constructs a new StartJobRequest.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.StartJobRequest.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** StartJobRequest json. */
            json: string;

            /**
             * Creates a new StartJobRequest instance using the specified properties.
             * @param [properties] Properties to set
             * @returns StartJobRequest instance
             */
            static create(properties: rkv.v1.StartJobRequest.$Shape): rkv.v1.StartJobRequest & rkv.v1.StartJobRequest.$Shape;
            static create(properties?: rkv.v1.StartJobRequest.$Properties): rkv.v1.StartJobRequest;

            /**
             * Encodes the specified StartJobRequest message. Does not implicitly {@link rkv.v1.StartJobRequest.verify|verify} messages.
             * @param message StartJobRequest message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.StartJobRequest.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a StartJobRequest message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.StartJobRequest & rkv.v1.StartJobRequest.$Shape} StartJobRequest
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.StartJobRequest & rkv.v1.StartJobRequest.$Shape;
        }

        namespace StartJobRequest {

            /** Properties of a StartJobRequest. */
            interface $Properties {

                /** StartJobRequest json */
                json?: (string|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a StartJobRequest. */
            type $Shape = rkv.v1.StartJobRequest.$Properties;
        }

        /**
         * Properties of a JobRequest.
         * @deprecated Use rkv.v1.JobRequest.$Properties instead.
         */
        interface IJobRequest extends rkv.v1.JobRequest.$Properties {
        }

        /** Represents a JobRequest. */
        class JobRequest {

            /**
             * Constructs a new JobRequest.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.JobRequest.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** JobRequest job. */
            job: number;

            /** JobRequest timeoutMs. */
            timeoutMs: number;

            /**
             * Creates a new JobRequest instance using the specified properties.
             * @param [properties] Properties to set
             * @returns JobRequest instance
             */
            static create(properties: rkv.v1.JobRequest.$Shape): rkv.v1.JobRequest & rkv.v1.JobRequest.$Shape;
            static create(properties?: rkv.v1.JobRequest.$Properties): rkv.v1.JobRequest;

            /**
             * Encodes the specified JobRequest message. Does not implicitly {@link rkv.v1.JobRequest.verify|verify} messages.
             * @param message JobRequest message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.JobRequest.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a JobRequest message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.JobRequest & rkv.v1.JobRequest.$Shape} JobRequest
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.JobRequest & rkv.v1.JobRequest.$Shape;
        }

        namespace JobRequest {

            /** Properties of a JobRequest. */
            interface $Properties {

                /** JobRequest job */
                job?: (number|null);

                /** JobRequest timeoutMs */
                timeoutMs?: (number|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a JobRequest. */
            type $Shape = rkv.v1.JobRequest.$Properties;
        }

        /**
         * Properties of a Job.
         * @deprecated Use rkv.v1.Job.$Properties instead.
         */
        interface IJob extends rkv.v1.Job.$Properties {
        }

        /** Represents a Job. */
        class Job {

            /**
             * Constructs a new Job.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.Job.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** Job id. */
            id: number;

            /** Job kind. */
            kind: string;

            /** Job state. */
            state: string;

            /** Job step. */
            step: string;

            /** Job progress. */
            progress: number;

            /** Job etaMs. */
            etaMs?: (number|null);

            /** Job bytesDone. */
            bytesDone: number;

            /** Job bytesTotal. */
            bytesTotal: number;

            /** Job maxBytesPerSecond. */
            maxBytesPerSecond?: (number|null);

            /** Job shards. */
            shards: number[];

            /** Job error. */
            error?: (string|null);

            /**
             * Creates a new Job instance using the specified properties.
             * @param [properties] Properties to set
             * @returns Job instance
             */
            static create(properties: rkv.v1.Job.$Shape): rkv.v1.Job & rkv.v1.Job.$Shape;
            static create(properties?: rkv.v1.Job.$Properties): rkv.v1.Job;

            /**
             * Encodes the specified Job message. Does not implicitly {@link rkv.v1.Job.verify|verify} messages.
             * @param message Job message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.Job.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a Job message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.Job & rkv.v1.Job.$Shape} Job
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.Job & rkv.v1.Job.$Shape;
        }

        namespace Job {

            /** Properties of a Job. */
            interface $Properties {

                /** Job id */
                id?: (number|null);

                /** Job kind */
                kind?: (string|null);

                /** Job state */
                state?: (string|null);

                /** Job step */
                step?: (string|null);

                /** Job progress */
                progress?: (number|null);

                /** Job etaMs */
                etaMs?: (number|null);

                /** Job bytesDone */
                bytesDone?: (number|null);

                /** Job bytesTotal */
                bytesTotal?: (number|null);

                /** Job maxBytesPerSecond */
                maxBytesPerSecond?: (number|null);

                /** Job shards */
                shards?: (number[]|null);

                /** Job error */
                error?: (string|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a Job. */
            type $Shape = rkv.v1.Job.$Properties;
        }

        /**
         * Properties of an OpenBackupRequest.
         * @deprecated Use rkv.v1.OpenBackupRequest.$Properties instead.
         */
        interface IOpenBackupRequest extends rkv.v1.OpenBackupRequest.$Properties {
        }

        /** Represents an OpenBackupRequest. */
        class OpenBackupRequest {

            /**
             * Constructs a new OpenBackupRequest.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.OpenBackupRequest.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /**
             * Creates a new OpenBackupRequest instance using the specified properties.
             * @param [properties] Properties to set
             * @returns OpenBackupRequest instance
             */
            static create(properties: rkv.v1.OpenBackupRequest.$Shape): rkv.v1.OpenBackupRequest & rkv.v1.OpenBackupRequest.$Shape;
            static create(properties?: rkv.v1.OpenBackupRequest.$Properties): rkv.v1.OpenBackupRequest;

            /**
             * Encodes the specified OpenBackupRequest message. Does not implicitly {@link rkv.v1.OpenBackupRequest.verify|verify} messages.
             * @param message OpenBackupRequest message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.OpenBackupRequest.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes an OpenBackupRequest message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.OpenBackupRequest & rkv.v1.OpenBackupRequest.$Shape} OpenBackupRequest
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.OpenBackupRequest & rkv.v1.OpenBackupRequest.$Shape;
        }

        namespace OpenBackupRequest {

            /** Properties of an OpenBackupRequest. */
            interface $Properties {

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of an OpenBackupRequest. */
            type $Shape = rkv.v1.OpenBackupRequest.$Properties;
        }

        /**
         * Properties of an OpenBackupReply.
         * @deprecated Use rkv.v1.OpenBackupReply.$Properties instead.
         */
        interface IOpenBackupReply extends rkv.v1.OpenBackupReply.$Properties {
        }

        /** Represents an OpenBackupReply. */
        class OpenBackupReply {

            /**
             * Constructs a new OpenBackupReply.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.OpenBackupReply.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** OpenBackupReply json. */
            json: string;

            /**
             * Creates a new OpenBackupReply instance using the specified properties.
             * @param [properties] Properties to set
             * @returns OpenBackupReply instance
             */
            static create(properties: rkv.v1.OpenBackupReply.$Shape): rkv.v1.OpenBackupReply & rkv.v1.OpenBackupReply.$Shape;
            static create(properties?: rkv.v1.OpenBackupReply.$Properties): rkv.v1.OpenBackupReply;

            /**
             * Encodes the specified OpenBackupReply message. Does not implicitly {@link rkv.v1.OpenBackupReply.verify|verify} messages.
             * @param message OpenBackupReply message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.OpenBackupReply.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes an OpenBackupReply message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.OpenBackupReply & rkv.v1.OpenBackupReply.$Shape} OpenBackupReply
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.OpenBackupReply & rkv.v1.OpenBackupReply.$Shape;
        }

        namespace OpenBackupReply {

            /** Properties of an OpenBackupReply. */
            interface $Properties {

                /** OpenBackupReply json */
                json?: (string|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of an OpenBackupReply. */
            type $Shape = rkv.v1.OpenBackupReply.$Properties;
        }

        /**
         * Properties of a ReadBackupRequest.
         * @deprecated Use rkv.v1.ReadBackupRequest.$Properties instead.
         */
        interface IReadBackupRequest extends rkv.v1.ReadBackupRequest.$Properties {
        }

        /** Represents a ReadBackupRequest. */
        class ReadBackupRequest {

            /**
             * Constructs a new ReadBackupRequest.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.ReadBackupRequest.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** ReadBackupRequest id. */
            id: string;

            /** ReadBackupRequest node. */
            node: number;

            /** ReadBackupRequest index. */
            index: number;

            /**
             * Creates a new ReadBackupRequest instance using the specified properties.
             * @param [properties] Properties to set
             * @returns ReadBackupRequest instance
             */
            static create(properties: rkv.v1.ReadBackupRequest.$Shape): rkv.v1.ReadBackupRequest & rkv.v1.ReadBackupRequest.$Shape;
            static create(properties?: rkv.v1.ReadBackupRequest.$Properties): rkv.v1.ReadBackupRequest;

            /**
             * Encodes the specified ReadBackupRequest message. Does not implicitly {@link rkv.v1.ReadBackupRequest.verify|verify} messages.
             * @param message ReadBackupRequest message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.ReadBackupRequest.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a ReadBackupRequest message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.ReadBackupRequest & rkv.v1.ReadBackupRequest.$Shape} ReadBackupRequest
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.ReadBackupRequest & rkv.v1.ReadBackupRequest.$Shape;
        }

        namespace ReadBackupRequest {

            /** Properties of a ReadBackupRequest. */
            interface $Properties {

                /** ReadBackupRequest id */
                id?: (string|null);

                /** ReadBackupRequest node */
                node?: (number|null);

                /** ReadBackupRequest index */
                index?: (number|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a ReadBackupRequest. */
            type $Shape = rkv.v1.ReadBackupRequest.$Properties;
        }

        /**
         * Properties of a ReadBackupReply.
         * @deprecated Use rkv.v1.ReadBackupReply.$Properties instead.
         */
        interface IReadBackupReply extends rkv.v1.ReadBackupReply.$Properties {
        }

        /** Represents a ReadBackupReply. */
        class ReadBackupReply {

            /**
             * Constructs a new ReadBackupReply.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.ReadBackupReply.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** ReadBackupReply chunk. */
            chunk: Uint8Array;

            /**
             * Creates a new ReadBackupReply instance using the specified properties.
             * @param [properties] Properties to set
             * @returns ReadBackupReply instance
             */
            static create(properties: rkv.v1.ReadBackupReply.$Shape): rkv.v1.ReadBackupReply & rkv.v1.ReadBackupReply.$Shape;
            static create(properties?: rkv.v1.ReadBackupReply.$Properties): rkv.v1.ReadBackupReply;

            /**
             * Encodes the specified ReadBackupReply message. Does not implicitly {@link rkv.v1.ReadBackupReply.verify|verify} messages.
             * @param message ReadBackupReply message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.ReadBackupReply.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a ReadBackupReply message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.ReadBackupReply & rkv.v1.ReadBackupReply.$Shape} ReadBackupReply
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.ReadBackupReply & rkv.v1.ReadBackupReply.$Shape;
        }

        namespace ReadBackupReply {

            /** Properties of a ReadBackupReply. */
            interface $Properties {

                /** ReadBackupReply chunk */
                chunk?: (Uint8Array|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a ReadBackupReply. */
            type $Shape = rkv.v1.ReadBackupReply.$Properties;
        }

        /**
         * Properties of a ReleaseBackupRequest.
         * @deprecated Use rkv.v1.ReleaseBackupRequest.$Properties instead.
         */
        interface IReleaseBackupRequest extends rkv.v1.ReleaseBackupRequest.$Properties {
        }

        /** Represents a ReleaseBackupRequest. */
        class ReleaseBackupRequest {

            /**
             * Constructs a new ReleaseBackupRequest.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.ReleaseBackupRequest.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** ReleaseBackupRequest id. */
            id: string;

            /**
             * Creates a new ReleaseBackupRequest instance using the specified properties.
             * @param [properties] Properties to set
             * @returns ReleaseBackupRequest instance
             */
            static create(properties: rkv.v1.ReleaseBackupRequest.$Shape): rkv.v1.ReleaseBackupRequest & rkv.v1.ReleaseBackupRequest.$Shape;
            static create(properties?: rkv.v1.ReleaseBackupRequest.$Properties): rkv.v1.ReleaseBackupRequest;

            /**
             * Encodes the specified ReleaseBackupRequest message. Does not implicitly {@link rkv.v1.ReleaseBackupRequest.verify|verify} messages.
             * @param message ReleaseBackupRequest message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.ReleaseBackupRequest.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a ReleaseBackupRequest message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.ReleaseBackupRequest & rkv.v1.ReleaseBackupRequest.$Shape} ReleaseBackupRequest
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.ReleaseBackupRequest & rkv.v1.ReleaseBackupRequest.$Shape;
        }

        namespace ReleaseBackupRequest {

            /** Properties of a ReleaseBackupRequest. */
            interface $Properties {

                /** ReleaseBackupRequest id */
                id?: (string|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a ReleaseBackupRequest. */
            type $Shape = rkv.v1.ReleaseBackupRequest.$Properties;
        }

        /**
         * Properties of a ReleaseBackupReply.
         * @deprecated Use rkv.v1.ReleaseBackupReply.$Properties instead.
         */
        interface IReleaseBackupReply extends rkv.v1.ReleaseBackupReply.$Properties {
        }

        /** Represents a ReleaseBackupReply. */
        class ReleaseBackupReply {

            /**
             * Constructs a new ReleaseBackupReply.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.ReleaseBackupReply.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /**
             * Creates a new ReleaseBackupReply instance using the specified properties.
             * @param [properties] Properties to set
             * @returns ReleaseBackupReply instance
             */
            static create(properties: rkv.v1.ReleaseBackupReply.$Shape): rkv.v1.ReleaseBackupReply & rkv.v1.ReleaseBackupReply.$Shape;
            static create(properties?: rkv.v1.ReleaseBackupReply.$Properties): rkv.v1.ReleaseBackupReply;

            /**
             * Encodes the specified ReleaseBackupReply message. Does not implicitly {@link rkv.v1.ReleaseBackupReply.verify|verify} messages.
             * @param message ReleaseBackupReply message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.ReleaseBackupReply.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a ReleaseBackupReply message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.ReleaseBackupReply & rkv.v1.ReleaseBackupReply.$Shape} ReleaseBackupReply
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.ReleaseBackupReply & rkv.v1.ReleaseBackupReply.$Shape;
        }

        namespace ReleaseBackupReply {

            /** Properties of a ReleaseBackupReply. */
            interface $Properties {

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a ReleaseBackupReply. */
            type $Shape = rkv.v1.ReleaseBackupReply.$Properties;
        }

        /**
         * Properties of a StartRestoreRequest.
         * @deprecated Use rkv.v1.StartRestoreRequest.$Properties instead.
         */
        interface IStartRestoreRequest extends rkv.v1.StartRestoreRequest.$Properties {
        }

        /** Represents a StartRestoreRequest. */
        class StartRestoreRequest {

            /**
             * Constructs a new StartRestoreRequest.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.StartRestoreRequest.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** StartRestoreRequest backupId. */
            backupId: string;

            /** StartRestoreRequest revision. */
            revision: number;

            /** StartRestoreRequest wallOffsetMs. */
            wallOffsetMs: number;

            /**
             * Creates a new StartRestoreRequest instance using the specified properties.
             * @param [properties] Properties to set
             * @returns StartRestoreRequest instance
             */
            static create(properties: rkv.v1.StartRestoreRequest.$Shape): rkv.v1.StartRestoreRequest & rkv.v1.StartRestoreRequest.$Shape;
            static create(properties?: rkv.v1.StartRestoreRequest.$Properties): rkv.v1.StartRestoreRequest;

            /**
             * Encodes the specified StartRestoreRequest message. Does not implicitly {@link rkv.v1.StartRestoreRequest.verify|verify} messages.
             * @param message StartRestoreRequest message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.StartRestoreRequest.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a StartRestoreRequest message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.StartRestoreRequest & rkv.v1.StartRestoreRequest.$Shape} StartRestoreRequest
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.StartRestoreRequest & rkv.v1.StartRestoreRequest.$Shape;
        }

        namespace StartRestoreRequest {

            /** Properties of a StartRestoreRequest. */
            interface $Properties {

                /** StartRestoreRequest backupId */
                backupId?: (string|null);

                /** StartRestoreRequest revision */
                revision?: (number|null);

                /** StartRestoreRequest wallOffsetMs */
                wallOffsetMs?: (number|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a StartRestoreRequest. */
            type $Shape = rkv.v1.StartRestoreRequest.$Properties;
        }

        /**
         * Properties of a StartRestoreReply.
         * @deprecated Use rkv.v1.StartRestoreReply.$Properties instead.
         */
        interface IStartRestoreReply extends rkv.v1.StartRestoreReply.$Properties {
        }

        /** Represents a StartRestoreReply. */
        class StartRestoreReply {

            /**
             * Constructs a new StartRestoreReply.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.StartRestoreReply.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** StartRestoreReply id. */
            id: number;

            /** StartRestoreReply isLoaded. */
            isLoaded: boolean;

            /**
             * Creates a new StartRestoreReply instance using the specified properties.
             * @param [properties] Properties to set
             * @returns StartRestoreReply instance
             */
            static create(properties: rkv.v1.StartRestoreReply.$Shape): rkv.v1.StartRestoreReply & rkv.v1.StartRestoreReply.$Shape;
            static create(properties?: rkv.v1.StartRestoreReply.$Properties): rkv.v1.StartRestoreReply;

            /**
             * Encodes the specified StartRestoreReply message. Does not implicitly {@link rkv.v1.StartRestoreReply.verify|verify} messages.
             * @param message StartRestoreReply message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.StartRestoreReply.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a StartRestoreReply message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.StartRestoreReply & rkv.v1.StartRestoreReply.$Shape} StartRestoreReply
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.StartRestoreReply & rkv.v1.StartRestoreReply.$Shape;
        }

        namespace StartRestoreReply {

            /** Properties of a StartRestoreReply. */
            interface $Properties {

                /** StartRestoreReply id */
                id?: (number|null);

                /** StartRestoreReply isLoaded */
                isLoaded?: (boolean|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a StartRestoreReply. */
            type $Shape = rkv.v1.StartRestoreReply.$Properties;
        }

        /**
         * Properties of a RestoreChunkRequest.
         * @deprecated Use rkv.v1.RestoreChunkRequest.$Properties instead.
         */
        interface IRestoreChunkRequest extends rkv.v1.RestoreChunkRequest.$Properties {
        }

        /** Represents a RestoreChunkRequest. */
        class RestoreChunkRequest {

            /**
             * Constructs a new RestoreChunkRequest.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.RestoreChunkRequest.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** RestoreChunkRequest id. */
            id: number;

            /** RestoreChunkRequest chunk. */
            chunk: Uint8Array;

            /**
             * Creates a new RestoreChunkRequest instance using the specified properties.
             * @param [properties] Properties to set
             * @returns RestoreChunkRequest instance
             */
            static create(properties: rkv.v1.RestoreChunkRequest.$Shape): rkv.v1.RestoreChunkRequest & rkv.v1.RestoreChunkRequest.$Shape;
            static create(properties?: rkv.v1.RestoreChunkRequest.$Properties): rkv.v1.RestoreChunkRequest;

            /**
             * Encodes the specified RestoreChunkRequest message. Does not implicitly {@link rkv.v1.RestoreChunkRequest.verify|verify} messages.
             * @param message RestoreChunkRequest message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.RestoreChunkRequest.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a RestoreChunkRequest message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.RestoreChunkRequest & rkv.v1.RestoreChunkRequest.$Shape} RestoreChunkRequest
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.RestoreChunkRequest & rkv.v1.RestoreChunkRequest.$Shape;
        }

        namespace RestoreChunkRequest {

            /** Properties of a RestoreChunkRequest. */
            interface $Properties {

                /** RestoreChunkRequest id */
                id?: (number|null);

                /** RestoreChunkRequest chunk */
                chunk?: (Uint8Array|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a RestoreChunkRequest. */
            type $Shape = rkv.v1.RestoreChunkRequest.$Properties;
        }

        /**
         * Properties of a RestoreChunkReply.
         * @deprecated Use rkv.v1.RestoreChunkReply.$Properties instead.
         */
        interface IRestoreChunkReply extends rkv.v1.RestoreChunkReply.$Properties {
        }

        /** Represents a RestoreChunkReply. */
        class RestoreChunkReply {

            /**
             * Constructs a new RestoreChunkReply.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.RestoreChunkReply.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /**
             * Creates a new RestoreChunkReply instance using the specified properties.
             * @param [properties] Properties to set
             * @returns RestoreChunkReply instance
             */
            static create(properties: rkv.v1.RestoreChunkReply.$Shape): rkv.v1.RestoreChunkReply & rkv.v1.RestoreChunkReply.$Shape;
            static create(properties?: rkv.v1.RestoreChunkReply.$Properties): rkv.v1.RestoreChunkReply;

            /**
             * Encodes the specified RestoreChunkReply message. Does not implicitly {@link rkv.v1.RestoreChunkReply.verify|verify} messages.
             * @param message RestoreChunkReply message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.RestoreChunkReply.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a RestoreChunkReply message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.RestoreChunkReply & rkv.v1.RestoreChunkReply.$Shape} RestoreChunkReply
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.RestoreChunkReply & rkv.v1.RestoreChunkReply.$Shape;
        }

        namespace RestoreChunkReply {

            /** Properties of a RestoreChunkReply. */
            interface $Properties {

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a RestoreChunkReply. */
            type $Shape = rkv.v1.RestoreChunkReply.$Properties;
        }

        /**
         * Properties of a FinishRestoreRequest.
         * @deprecated Use rkv.v1.FinishRestoreRequest.$Properties instead.
         */
        interface IFinishRestoreRequest extends rkv.v1.FinishRestoreRequest.$Properties {
        }

        /** Represents a FinishRestoreRequest. */
        class FinishRestoreRequest {

            /**
             * Constructs a new FinishRestoreRequest.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.FinishRestoreRequest.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** FinishRestoreRequest id. */
            id: number;

            /** FinishRestoreRequest usersJson. */
            usersJson: string;

            /**
             * Creates a new FinishRestoreRequest instance using the specified properties.
             * @param [properties] Properties to set
             * @returns FinishRestoreRequest instance
             */
            static create(properties: rkv.v1.FinishRestoreRequest.$Shape): rkv.v1.FinishRestoreRequest & rkv.v1.FinishRestoreRequest.$Shape;
            static create(properties?: rkv.v1.FinishRestoreRequest.$Properties): rkv.v1.FinishRestoreRequest;

            /**
             * Encodes the specified FinishRestoreRequest message. Does not implicitly {@link rkv.v1.FinishRestoreRequest.verify|verify} messages.
             * @param message FinishRestoreRequest message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.FinishRestoreRequest.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a FinishRestoreRequest message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.FinishRestoreRequest & rkv.v1.FinishRestoreRequest.$Shape} FinishRestoreRequest
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.FinishRestoreRequest & rkv.v1.FinishRestoreRequest.$Shape;
        }

        namespace FinishRestoreRequest {

            /** Properties of a FinishRestoreRequest. */
            interface $Properties {

                /** FinishRestoreRequest id */
                id?: (number|null);

                /** FinishRestoreRequest usersJson */
                usersJson?: (string|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a FinishRestoreRequest. */
            type $Shape = rkv.v1.FinishRestoreRequest.$Properties;
        }

        /**
         * Properties of a FinishRestoreReply.
         * @deprecated Use rkv.v1.FinishRestoreReply.$Properties instead.
         */
        interface IFinishRestoreReply extends rkv.v1.FinishRestoreReply.$Properties {
        }

        /** Represents a FinishRestoreReply. */
        class FinishRestoreReply {

            /**
             * Constructs a new FinishRestoreReply.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.FinishRestoreReply.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /**
             * Creates a new FinishRestoreReply instance using the specified properties.
             * @param [properties] Properties to set
             * @returns FinishRestoreReply instance
             */
            static create(properties: rkv.v1.FinishRestoreReply.$Shape): rkv.v1.FinishRestoreReply & rkv.v1.FinishRestoreReply.$Shape;
            static create(properties?: rkv.v1.FinishRestoreReply.$Properties): rkv.v1.FinishRestoreReply;

            /**
             * Encodes the specified FinishRestoreReply message. Does not implicitly {@link rkv.v1.FinishRestoreReply.verify|verify} messages.
             * @param message FinishRestoreReply message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.FinishRestoreReply.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a FinishRestoreReply message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.FinishRestoreReply & rkv.v1.FinishRestoreReply.$Shape} FinishRestoreReply
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.FinishRestoreReply & rkv.v1.FinishRestoreReply.$Shape;
        }

        namespace FinishRestoreReply {

            /** Properties of a FinishRestoreReply. */
            interface $Properties {

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a FinishRestoreReply. */
            type $Shape = rkv.v1.FinishRestoreReply.$Properties;
        }

        /**
         * Properties of an AbortRestoreRequest.
         * @deprecated Use rkv.v1.AbortRestoreRequest.$Properties instead.
         */
        interface IAbortRestoreRequest extends rkv.v1.AbortRestoreRequest.$Properties {
        }

        /** Represents an AbortRestoreRequest. */
        class AbortRestoreRequest {

            /**
             * Constructs a new AbortRestoreRequest.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.AbortRestoreRequest.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /**
             * Creates a new AbortRestoreRequest instance using the specified properties.
             * @param [properties] Properties to set
             * @returns AbortRestoreRequest instance
             */
            static create(properties: rkv.v1.AbortRestoreRequest.$Shape): rkv.v1.AbortRestoreRequest & rkv.v1.AbortRestoreRequest.$Shape;
            static create(properties?: rkv.v1.AbortRestoreRequest.$Properties): rkv.v1.AbortRestoreRequest;

            /**
             * Encodes the specified AbortRestoreRequest message. Does not implicitly {@link rkv.v1.AbortRestoreRequest.verify|verify} messages.
             * @param message AbortRestoreRequest message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.AbortRestoreRequest.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes an AbortRestoreRequest message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.AbortRestoreRequest & rkv.v1.AbortRestoreRequest.$Shape} AbortRestoreRequest
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.AbortRestoreRequest & rkv.v1.AbortRestoreRequest.$Shape;
        }

        namespace AbortRestoreRequest {

            /** Properties of an AbortRestoreRequest. */
            interface $Properties {

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of an AbortRestoreRequest. */
            type $Shape = rkv.v1.AbortRestoreRequest.$Properties;
        }

        /**
         * Properties of an AbortRestoreReply.
         * @deprecated Use rkv.v1.AbortRestoreReply.$Properties instead.
         */
        interface IAbortRestoreReply extends rkv.v1.AbortRestoreReply.$Properties {
        }

        /** Represents an AbortRestoreReply. */
        class AbortRestoreReply {

            /**
             * Constructs a new AbortRestoreReply.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.AbortRestoreReply.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /**
             * Creates a new AbortRestoreReply instance using the specified properties.
             * @param [properties] Properties to set
             * @returns AbortRestoreReply instance
             */
            static create(properties: rkv.v1.AbortRestoreReply.$Shape): rkv.v1.AbortRestoreReply & rkv.v1.AbortRestoreReply.$Shape;
            static create(properties?: rkv.v1.AbortRestoreReply.$Properties): rkv.v1.AbortRestoreReply;

            /**
             * Encodes the specified AbortRestoreReply message. Does not implicitly {@link rkv.v1.AbortRestoreReply.verify|verify} messages.
             * @param message AbortRestoreReply message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.AbortRestoreReply.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes an AbortRestoreReply message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.AbortRestoreReply & rkv.v1.AbortRestoreReply.$Shape} AbortRestoreReply
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.AbortRestoreReply & rkv.v1.AbortRestoreReply.$Shape;
        }

        namespace AbortRestoreReply {

            /** Properties of an AbortRestoreReply. */
            interface $Properties {

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of an AbortRestoreReply. */
            type $Shape = rkv.v1.AbortRestoreReply.$Properties;
        }

        /**
         * Properties of a ListJobsRequest.
         * @deprecated Use rkv.v1.ListJobsRequest.$Properties instead.
         */
        interface IListJobsRequest extends rkv.v1.ListJobsRequest.$Properties {
        }

        /** Represents a ListJobsRequest. */
        class ListJobsRequest {

            /**
             * Constructs a new ListJobsRequest.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.ListJobsRequest.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /**
             * Creates a new ListJobsRequest instance using the specified properties.
             * @param [properties] Properties to set
             * @returns ListJobsRequest instance
             */
            static create(properties: rkv.v1.ListJobsRequest.$Shape): rkv.v1.ListJobsRequest & rkv.v1.ListJobsRequest.$Shape;
            static create(properties?: rkv.v1.ListJobsRequest.$Properties): rkv.v1.ListJobsRequest;

            /**
             * Encodes the specified ListJobsRequest message. Does not implicitly {@link rkv.v1.ListJobsRequest.verify|verify} messages.
             * @param message ListJobsRequest message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.ListJobsRequest.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a ListJobsRequest message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.ListJobsRequest & rkv.v1.ListJobsRequest.$Shape} ListJobsRequest
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.ListJobsRequest & rkv.v1.ListJobsRequest.$Shape;
        }

        namespace ListJobsRequest {

            /** Properties of a ListJobsRequest. */
            interface $Properties {

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a ListJobsRequest. */
            type $Shape = rkv.v1.ListJobsRequest.$Properties;
        }

        /**
         * Properties of a ListJobsReply.
         * @deprecated Use rkv.v1.ListJobsReply.$Properties instead.
         */
        interface IListJobsReply extends rkv.v1.ListJobsReply.$Properties {
        }

        /** Represents a ListJobsReply. */
        class ListJobsReply {

            /**
             * Constructs a new ListJobsReply.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.ListJobsReply.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** ListJobsReply jobs. */
            jobs: rkv.v1.Job.$Properties[];

            /**
             * Creates a new ListJobsReply instance using the specified properties.
             * @param [properties] Properties to set
             * @returns ListJobsReply instance
             */
            static create(properties: rkv.v1.ListJobsReply.$Shape): rkv.v1.ListJobsReply & rkv.v1.ListJobsReply.$Shape;
            static create(properties?: rkv.v1.ListJobsReply.$Properties): rkv.v1.ListJobsReply;

            /**
             * Encodes the specified ListJobsReply message. Does not implicitly {@link rkv.v1.ListJobsReply.verify|verify} messages.
             * @param message ListJobsReply message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.ListJobsReply.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a ListJobsReply message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.ListJobsReply & rkv.v1.ListJobsReply.$Shape} ListJobsReply
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.ListJobsReply & rkv.v1.ListJobsReply.$Shape;
        }

        namespace ListJobsReply {

            /** Properties of a ListJobsReply. */
            interface $Properties {

                /** ListJobsReply jobs */
                jobs?: (rkv.v1.Job.$Properties[]|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a ListJobsReply. */
            type $Shape = rkv.v1.ListJobsReply.$Properties;
        }

        /**
         * Properties of a BalanceRequest.
         * @deprecated Use rkv.v1.BalanceRequest.$Properties instead.
         */
        interface IBalanceRequest extends rkv.v1.BalanceRequest.$Properties {
        }

        /** Represents a BalanceRequest. */
        class BalanceRequest {

            /**
             * Constructs a new BalanceRequest.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.BalanceRequest.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** BalanceRequest json. */
            json: string;

            /**
             * Creates a new BalanceRequest instance using the specified properties.
             * @param [properties] Properties to set
             * @returns BalanceRequest instance
             */
            static create(properties: rkv.v1.BalanceRequest.$Shape): rkv.v1.BalanceRequest & rkv.v1.BalanceRequest.$Shape;
            static create(properties?: rkv.v1.BalanceRequest.$Properties): rkv.v1.BalanceRequest;

            /**
             * Encodes the specified BalanceRequest message. Does not implicitly {@link rkv.v1.BalanceRequest.verify|verify} messages.
             * @param message BalanceRequest message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.BalanceRequest.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a BalanceRequest message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.BalanceRequest & rkv.v1.BalanceRequest.$Shape} BalanceRequest
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.BalanceRequest & rkv.v1.BalanceRequest.$Shape;
        }

        namespace BalanceRequest {

            /** Properties of a BalanceRequest. */
            interface $Properties {

                /** BalanceRequest json */
                json?: (string|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a BalanceRequest. */
            type $Shape = rkv.v1.BalanceRequest.$Properties;
        }

        /**
         * Properties of a BalanceReply.
         * @deprecated Use rkv.v1.BalanceReply.$Properties instead.
         */
        interface IBalanceReply extends rkv.v1.BalanceReply.$Properties {
        }

        /** Represents a BalanceReply. */
        class BalanceReply {

            /**
             * Constructs a new BalanceReply.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.BalanceReply.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** BalanceReply json. */
            json: string;

            /**
             * Creates a new BalanceReply instance using the specified properties.
             * @param [properties] Properties to set
             * @returns BalanceReply instance
             */
            static create(properties: rkv.v1.BalanceReply.$Shape): rkv.v1.BalanceReply & rkv.v1.BalanceReply.$Shape;
            static create(properties?: rkv.v1.BalanceReply.$Properties): rkv.v1.BalanceReply;

            /**
             * Encodes the specified BalanceReply message. Does not implicitly {@link rkv.v1.BalanceReply.verify|verify} messages.
             * @param message BalanceReply message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.BalanceReply.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a BalanceReply message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.BalanceReply & rkv.v1.BalanceReply.$Shape} BalanceReply
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.BalanceReply & rkv.v1.BalanceReply.$Shape;
        }

        namespace BalanceReply {

            /** Properties of a BalanceReply. */
            interface $Properties {

                /** BalanceReply json */
                json?: (string|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a BalanceReply. */
            type $Shape = rkv.v1.BalanceReply.$Properties;
        }

        /**
         * Properties of an UndrainNodeRequest.
         * @deprecated Use rkv.v1.UndrainNodeRequest.$Properties instead.
         */
        interface IUndrainNodeRequest extends rkv.v1.UndrainNodeRequest.$Properties {
        }

        /** Represents an UndrainNodeRequest. */
        class UndrainNodeRequest {

            /**
             * Constructs a new UndrainNodeRequest.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.UndrainNodeRequest.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** UndrainNodeRequest node. */
            node: number;

            /** UndrainNodeRequest timeoutMs. */
            timeoutMs: number;

            /**
             * Creates a new UndrainNodeRequest instance using the specified properties.
             * @param [properties] Properties to set
             * @returns UndrainNodeRequest instance
             */
            static create(properties: rkv.v1.UndrainNodeRequest.$Shape): rkv.v1.UndrainNodeRequest & rkv.v1.UndrainNodeRequest.$Shape;
            static create(properties?: rkv.v1.UndrainNodeRequest.$Properties): rkv.v1.UndrainNodeRequest;

            /**
             * Encodes the specified UndrainNodeRequest message. Does not implicitly {@link rkv.v1.UndrainNodeRequest.verify|verify} messages.
             * @param message UndrainNodeRequest message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.UndrainNodeRequest.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes an UndrainNodeRequest message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.UndrainNodeRequest & rkv.v1.UndrainNodeRequest.$Shape} UndrainNodeRequest
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.UndrainNodeRequest & rkv.v1.UndrainNodeRequest.$Shape;
        }

        namespace UndrainNodeRequest {

            /** Properties of an UndrainNodeRequest. */
            interface $Properties {

                /** UndrainNodeRequest node */
                node?: (number|null);

                /** UndrainNodeRequest timeoutMs */
                timeoutMs?: (number|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of an UndrainNodeRequest. */
            type $Shape = rkv.v1.UndrainNodeRequest.$Properties;
        }

        /**
         * Properties of an UndrainNodeReply.
         * @deprecated Use rkv.v1.UndrainNodeReply.$Properties instead.
         */
        interface IUndrainNodeReply extends rkv.v1.UndrainNodeReply.$Properties {
        }

        /** Represents an UndrainNodeReply. */
        class UndrainNodeReply {

            /**
             * Constructs a new UndrainNodeReply.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.UndrainNodeReply.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /**
             * Creates a new UndrainNodeReply instance using the specified properties.
             * @param [properties] Properties to set
             * @returns UndrainNodeReply instance
             */
            static create(properties: rkv.v1.UndrainNodeReply.$Shape): rkv.v1.UndrainNodeReply & rkv.v1.UndrainNodeReply.$Shape;
            static create(properties?: rkv.v1.UndrainNodeReply.$Properties): rkv.v1.UndrainNodeReply;

            /**
             * Encodes the specified UndrainNodeReply message. Does not implicitly {@link rkv.v1.UndrainNodeReply.verify|verify} messages.
             * @param message UndrainNodeReply message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.UndrainNodeReply.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes an UndrainNodeReply message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.UndrainNodeReply & rkv.v1.UndrainNodeReply.$Shape} UndrainNodeReply
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.UndrainNodeReply & rkv.v1.UndrainNodeReply.$Shape;
        }

        namespace UndrainNodeReply {

            /** Properties of an UndrainNodeReply. */
            interface $Properties {

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of an UndrainNodeReply. */
            type $Shape = rkv.v1.UndrainNodeReply.$Properties;
        }

        /**
         * Properties of a RemoveNodeRequest.
         * @deprecated Use rkv.v1.RemoveNodeRequest.$Properties instead.
         */
        interface IRemoveNodeRequest extends rkv.v1.RemoveNodeRequest.$Properties {
        }

        /** Represents a RemoveNodeRequest. */
        class RemoveNodeRequest {

            /**
             * Constructs a new RemoveNodeRequest.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.RemoveNodeRequest.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** RemoveNodeRequest node. */
            node: number;

            /** RemoveNodeRequest timeoutMs. */
            timeoutMs: number;

            /**
             * Creates a new RemoveNodeRequest instance using the specified properties.
             * @param [properties] Properties to set
             * @returns RemoveNodeRequest instance
             */
            static create(properties: rkv.v1.RemoveNodeRequest.$Shape): rkv.v1.RemoveNodeRequest & rkv.v1.RemoveNodeRequest.$Shape;
            static create(properties?: rkv.v1.RemoveNodeRequest.$Properties): rkv.v1.RemoveNodeRequest;

            /**
             * Encodes the specified RemoveNodeRequest message. Does not implicitly {@link rkv.v1.RemoveNodeRequest.verify|verify} messages.
             * @param message RemoveNodeRequest message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.RemoveNodeRequest.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a RemoveNodeRequest message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.RemoveNodeRequest & rkv.v1.RemoveNodeRequest.$Shape} RemoveNodeRequest
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.RemoveNodeRequest & rkv.v1.RemoveNodeRequest.$Shape;
        }

        namespace RemoveNodeRequest {

            /** Properties of a RemoveNodeRequest. */
            interface $Properties {

                /** RemoveNodeRequest node */
                node?: (number|null);

                /** RemoveNodeRequest timeoutMs */
                timeoutMs?: (number|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a RemoveNodeRequest. */
            type $Shape = rkv.v1.RemoveNodeRequest.$Properties;
        }

        /**
         * Properties of a RemoveNodeReply.
         * @deprecated Use rkv.v1.RemoveNodeReply.$Properties instead.
         */
        interface IRemoveNodeReply extends rkv.v1.RemoveNodeReply.$Properties {
        }

        /** Represents a RemoveNodeReply. */
        class RemoveNodeReply {

            /**
             * Constructs a new RemoveNodeReply.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.RemoveNodeReply.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /**
             * Creates a new RemoveNodeReply instance using the specified properties.
             * @param [properties] Properties to set
             * @returns RemoveNodeReply instance
             */
            static create(properties: rkv.v1.RemoveNodeReply.$Shape): rkv.v1.RemoveNodeReply & rkv.v1.RemoveNodeReply.$Shape;
            static create(properties?: rkv.v1.RemoveNodeReply.$Properties): rkv.v1.RemoveNodeReply;

            /**
             * Encodes the specified RemoveNodeReply message. Does not implicitly {@link rkv.v1.RemoveNodeReply.verify|verify} messages.
             * @param message RemoveNodeReply message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.RemoveNodeReply.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a RemoveNodeReply message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.RemoveNodeReply & rkv.v1.RemoveNodeReply.$Shape} RemoveNodeReply
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.RemoveNodeReply & rkv.v1.RemoveNodeReply.$Shape;
        }

        namespace RemoveNodeReply {

            /** Properties of a RemoveNodeReply. */
            interface $Properties {

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a RemoveNodeReply. */
            type $Shape = rkv.v1.RemoveNodeReply.$Properties;
        }

        /**
         * Properties of a LocalReadRequest.
         * @deprecated Use rkv.v1.LocalReadRequest.$Properties instead.
         */
        interface ILocalReadRequest extends rkv.v1.LocalReadRequest.$Properties {
        }

        /** Represents a LocalReadRequest. */
        class LocalReadRequest {

            /**
             * Constructs a new LocalReadRequest.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.LocalReadRequest.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** LocalReadRequest database. */
            database: number;

            /** LocalReadRequest key. */
            key: Uint8Array;

            /**
             * Creates a new LocalReadRequest instance using the specified properties.
             * @param [properties] Properties to set
             * @returns LocalReadRequest instance
             */
            static create(properties: rkv.v1.LocalReadRequest.$Shape): rkv.v1.LocalReadRequest & rkv.v1.LocalReadRequest.$Shape;
            static create(properties?: rkv.v1.LocalReadRequest.$Properties): rkv.v1.LocalReadRequest;

            /**
             * Encodes the specified LocalReadRequest message. Does not implicitly {@link rkv.v1.LocalReadRequest.verify|verify} messages.
             * @param message LocalReadRequest message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.LocalReadRequest.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a LocalReadRequest message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.LocalReadRequest & rkv.v1.LocalReadRequest.$Shape} LocalReadRequest
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.LocalReadRequest & rkv.v1.LocalReadRequest.$Shape;
        }

        namespace LocalReadRequest {

            /** Properties of a LocalReadRequest. */
            interface $Properties {

                /** LocalReadRequest database */
                database?: (number|null);

                /** LocalReadRequest key */
                key?: (Uint8Array|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a LocalReadRequest. */
            type $Shape = rkv.v1.LocalReadRequest.$Properties;
        }

        /**
         * Properties of a LocalReadReply.
         * @deprecated Use rkv.v1.LocalReadReply.$Properties instead.
         */
        interface ILocalReadReply extends rkv.v1.LocalReadReply.$Properties {
        }

        /** Represents a LocalReadReply. */
        class LocalReadReply {

            /**
             * Constructs a new LocalReadReply.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.LocalReadReply.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** LocalReadReply value. */
            value?: (Uint8Array|null);

            /**
             * Creates a new LocalReadReply instance using the specified properties.
             * @param [properties] Properties to set
             * @returns LocalReadReply instance
             */
            static create(properties: rkv.v1.LocalReadReply.$Shape): rkv.v1.LocalReadReply & rkv.v1.LocalReadReply.$Shape;
            static create(properties?: rkv.v1.LocalReadReply.$Properties): rkv.v1.LocalReadReply;

            /**
             * Encodes the specified LocalReadReply message. Does not implicitly {@link rkv.v1.LocalReadReply.verify|verify} messages.
             * @param message LocalReadReply message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.LocalReadReply.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a LocalReadReply message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.LocalReadReply & rkv.v1.LocalReadReply.$Shape} LocalReadReply
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.LocalReadReply & rkv.v1.LocalReadReply.$Shape;
        }

        namespace LocalReadReply {

            /** Properties of a LocalReadReply. */
            interface $Properties {

                /** LocalReadReply value */
                value?: (Uint8Array|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a LocalReadReply. */
            type $Shape = rkv.v1.LocalReadReply.$Properties;
        }
    }
}
