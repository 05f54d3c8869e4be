/** A gRPC status error. Its message is what the `docker` command prints. */

/** The number of each status code that a swarm uses. */
export const RPC_CODES = {
  Canceled: 1,
  Unknown: 2,
  InvalidArgument: 3,
  DeadlineExceeded: 4,
  NotFound: 5,
  AlreadyExists: 6,
  PermissionDenied: 7,
  ResourceExhausted: 8,
  FailedPrecondition: 9,
  Aborted: 10,
  Unimplemented: 12,
  Unavailable: 14,
};

export type RpcCode = keyof typeof RPC_CODES;

export class RpcError extends Error {
  readonly code: RpcCode;
  readonly desc: string;
  constructor(code: RpcCode, desc: string) {
    super(`rpc error: code = ${code} desc = ${desc}`);
    this.name = "RpcError";
    this.code = code;
    this.desc = desc;
  }
}
