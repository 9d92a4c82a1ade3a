import * as $protobuf from "./runtime.js";

/** Namespace rkv. */
export namespace rkv {

    /** Namespace v1. */
    namespace v1 {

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
            json: Uint8Array;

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
                json?: (Uint8Array|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a StatusReply. */
            type $Shape = rkv.v1.StatusReply.$Properties;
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
            json: Uint8Array;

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
                json?: (Uint8Array|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of an OptionsReply. */
            type $Shape = rkv.v1.OptionsReply.$Properties;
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
            json: Uint8Array;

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
                json?: (Uint8Array|null);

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
         * Properties of a JobReply.
         * @deprecated Use rkv.v1.JobReply.$Properties instead.
         */
        interface IJobReply extends rkv.v1.JobReply.$Properties {
        }

        /** Represents a JobReply. */
        class JobReply {

            /**
             * Constructs a new JobReply.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.JobReply.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** JobReply json. */
            json: Uint8Array;

            /**
             * Creates a new JobReply instance using the specified properties.
             * @param [properties] Properties to set
             * @returns JobReply instance
             */
            static create(properties: rkv.v1.JobReply.$Shape): rkv.v1.JobReply & rkv.v1.JobReply.$Shape;
            static create(properties?: rkv.v1.JobReply.$Properties): rkv.v1.JobReply;

            /**
             * Encodes the specified JobReply message. Does not implicitly {@link rkv.v1.JobReply.verify|verify} messages.
             * @param message JobReply message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.JobReply.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a JobReply message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.JobReply & rkv.v1.JobReply.$Shape} JobReply
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.JobReply & rkv.v1.JobReply.$Shape;
        }

        namespace JobReply {

            /** Properties of a JobReply. */
            interface $Properties {

                /** JobReply json */
                json?: (Uint8Array|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a JobReply. */
            type $Shape = rkv.v1.JobReply.$Properties;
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

            /** ListJobsReply json. */
            json: Uint8Array;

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

                /** ListJobsReply json */
                json?: (Uint8Array|null);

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
            json: Uint8Array;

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
                json?: (Uint8Array|null);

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
            json: Uint8Array;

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
                json?: (Uint8Array|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a BalanceReply. */
            type $Shape = rkv.v1.BalanceReply.$Properties;
        }

        /**
         * Properties of a ServeNodeRequest.
         * @deprecated Use rkv.v1.ServeNodeRequest.$Properties instead.
         */
        interface IServeNodeRequest extends rkv.v1.ServeNodeRequest.$Properties {
        }

        /** Represents a ServeNodeRequest. */
        class ServeNodeRequest {

            /**
             * Constructs a new ServeNodeRequest.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.ServeNodeRequest.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /** ServeNodeRequest node. */
            node: number;

            /** ServeNodeRequest timeoutMs. */
            timeoutMs: number;

            /**
             * Creates a new ServeNodeRequest instance using the specified properties.
             * @param [properties] Properties to set
             * @returns ServeNodeRequest instance
             */
            static create(properties: rkv.v1.ServeNodeRequest.$Shape): rkv.v1.ServeNodeRequest & rkv.v1.ServeNodeRequest.$Shape;
            static create(properties?: rkv.v1.ServeNodeRequest.$Properties): rkv.v1.ServeNodeRequest;

            /**
             * Encodes the specified ServeNodeRequest message. Does not implicitly {@link rkv.v1.ServeNodeRequest.verify|verify} messages.
             * @param message ServeNodeRequest message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.ServeNodeRequest.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a ServeNodeRequest message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.ServeNodeRequest & rkv.v1.ServeNodeRequest.$Shape} ServeNodeRequest
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.ServeNodeRequest & rkv.v1.ServeNodeRequest.$Shape;
        }

        namespace ServeNodeRequest {

            /** Properties of a ServeNodeRequest. */
            interface $Properties {

                /** ServeNodeRequest node */
                node?: (number|null);

                /** ServeNodeRequest timeoutMs */
                timeoutMs?: (number|null);

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a ServeNodeRequest. */
            type $Shape = rkv.v1.ServeNodeRequest.$Properties;
        }

        /**
         * Properties of a ServeNodeReply.
         * @deprecated Use rkv.v1.ServeNodeReply.$Properties instead.
         */
        interface IServeNodeReply extends rkv.v1.ServeNodeReply.$Properties {
        }

        /** Represents a ServeNodeReply. */
        class ServeNodeReply {

            /**
             * Constructs a new ServeNodeReply.
             * @param [properties] Properties to set
             */
            constructor(properties?: rkv.v1.ServeNodeReply.$Properties);

            /** Unknown fields preserved while decoding when enabled */
            $unknowns?: Uint8Array[];

            /**
             * Creates a new ServeNodeReply instance using the specified properties.
             * @param [properties] Properties to set
             * @returns ServeNodeReply instance
             */
            static create(properties: rkv.v1.ServeNodeReply.$Shape): rkv.v1.ServeNodeReply & rkv.v1.ServeNodeReply.$Shape;
            static create(properties?: rkv.v1.ServeNodeReply.$Properties): rkv.v1.ServeNodeReply;

            /**
             * Encodes the specified ServeNodeReply message. Does not implicitly {@link rkv.v1.ServeNodeReply.verify|verify} messages.
             * @param message ServeNodeReply message or plain object to encode
             * @param [writer] Writer to encode to
             * @returns Writer
             */
            static encode(message: rkv.v1.ServeNodeReply.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;

            /**
             * Decodes a ServeNodeReply message from the specified reader or buffer.
             * @param reader Reader or buffer to decode from
             * @param [length] Message length if known beforehand
             * @returns {rkv.v1.ServeNodeReply & rkv.v1.ServeNodeReply.$Shape} ServeNodeReply
             * @throws {Error} If the payload is not a reader or valid buffer
             * @throws {$protobuf.util.ProtocolError} If required fields are missing
             */
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): rkv.v1.ServeNodeReply & rkv.v1.ServeNodeReply.$Shape;
        }

        namespace ServeNodeReply {

            /** Properties of a ServeNodeReply. */
            interface $Properties {

                /** Unknown fields preserved while decoding when enabled */
                $unknowns?: Uint8Array[];
            }

            /** Shape of a ServeNodeReply. */
            type $Shape = rkv.v1.ServeNodeReply.$Properties;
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
