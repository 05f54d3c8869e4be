/** The seccomp filter of a sandbox. It closes the interfaces of the kernel that namespaces do not separate. */
import { constants } from "node:os";
import { realError } from "./shell.ts";

interface Architecture {
  /** AUDIT_ARCH_*. */
  readonly audit: number;
  readonly socket: number;
  /** add_key, request_key and keyctl reach the user's keyrings, and syslog reads the kernel's log. */
  readonly refused: readonly number[];
  /** memfd_create, shmget, msgget and semget allocate memory that counts against no process. */
  readonly unlimited: readonly number[];
  /** setuid, setgid, setgroups and chown succeed without effect, because a sandbox has only one ID. */
  readonly skipped: readonly number[];
}

const ARCHITECTURES: Partial<Record<NodeJS.Architecture, Architecture>> = {
  x64: {
    audit: 0xc000003e,
    socket: 41,
    refused: [248, 249, 250, 103],
    unlimited: [319, 29, 68, 64],
    skipped: [105, 106, 116, 92, 260],
  },
  arm64: {
    audit: 0xc00000b7,
    socket: 198,
    refused: [217, 218, 219, 116],
    unlimited: [279, 194, 186, 190],
    skipped: [146, 144, 159, 54],
  },
};
/** A ring could open sockets without the system call. */
const IO_URING_SETUP = 425;
const MEMFD_SECRET = 447;
const FIRST_X32_CALL = 0x40000000;
/** AF_UNIX, AF_INET, AF_INET6 and AF_NETLINK. Others, such as AF_VSOCK, can lead out of a network namespace. */
const FAMILIES = [1, 2, 10, 16];

/** Offsets in struct seccomp_data. */
const FIELDS = { call: 0, architecture: 4, firstArgument: 16 };
const OPCODES = { load: 0x20, jumpIfEqual: 0x15, jumpIfAtLeast: 0x35, return: 0x06 };
const ALLOW = 0x7fff0000;
const ERRNO = 0x00050000;

/** Returns the two little-endian words of a struct sock_filter. */
const instruction = (name: keyof typeof OPCODES, value: number, ifTrue = 0, ifFalse = 0): number[] => [
  OPCODES[name] | (ifTrue << 16) | (ifFalse << 24),
  value,
];

const returnIf = (values: readonly number[], result: number): number[] =>
  values.flatMap((value) => [...instruction("jumpIfEqual", value, 0, 1), ...instruction("return", result)]);

const returnUnless = (value: number, result: number): number[] => [
  ...instruction("jumpIfEqual", value, 1, 0),
  ...instruction("return", result),
];

/** Returns a classic BPF program. Throws UsageError on other processors. */
export function seccompFilter(): Uint32Array {
  const architecture = ARCHITECTURES[process.arch];
  if (architecture === undefined) throw realError("the sandbox needs an x86-64 or arm64 processor");
  const { ENOSYS, EAFNOSUPPORT } = constants.errno;
  const program = [
    instruction("load", FIELDS.architecture),
    returnUnless(architecture.audit, ERRNO | ENOSYS),
    instruction("load", FIELDS.call),
    instruction("jumpIfAtLeast", FIRST_X32_CALL, 0, 1),
    instruction("return", ERRNO | ENOSYS),
    returnIf([...architecture.refused, IO_URING_SETUP], ERRNO | ENOSYS),
    returnIf([...architecture.unlimited, MEMFD_SECRET], ERRNO | ENOSYS),
    returnIf(architecture.skipped, ERRNO),
    returnUnless(architecture.socket, ALLOW),
    instruction("load", FIELDS.firstArgument),
    returnIf(FAMILIES, ALLOW),
    instruction("return", ERRNO | EAFNOSUPPORT),
  ];
  return Uint32Array.from(program.flat());
}
