/** The block types and option codes of the pcapng format (draft-ietf-opsawg-pcapng). */

export const BLOCK_SHB = 0x0a0d0d0a;
export const BLOCK_IDB = 1;
/** The obsolete packet block, which the enhanced one replaced. */
export const BLOCK_PB = 2;
export const BLOCK_SPB = 3;
export const BLOCK_NRB = 4;
export const BLOCK_EPB = 6;
export const BLOCK_DSB = 10;

export const BYTE_ORDER_MAGIC = 0x1a2b3c4d;
/** Length of a section header before its options. */
export const SHB_FIXED_BYTES = 24;
export const NRB_RECORD_IPV4 = 1;
export const NRB_RECORD_IPV6 = 2;

export const OPT_END = 0;
export const OPT_COMMENT = 1;
export const OPT_SHB_USERAPPL = 4;
export const OPT_IF_NAME = 2;
export const OPT_IF_DESCRIPTION = 3;
export const OPT_IF_TSRESOL = 9;
export const OPT_IF_TSOFFSET = 14;
export const OPT_EPB_FLAGS = 2;
export const OPT_EPB_PACKETID = 5;
/** The direction, in the low bits of a frame's flags. */
export const EPB_DIRECTION_MASK = 3;
export const EPB_INBOUND = 1;
export const EPB_OUTBOUND = 2;
/** A code for local use, which readers skip. */
export const OPT_PADDING = 0x8000;

/** The application that the section headers of meshwire name. */
export const APPLICATION = "meshwire";

/** An option starts with its code and the length of its value, in 16 bits each. */
export const OPTION_HEADER_BYTES = 4;
export const MAX_OPTION_BYTES = 0xffff;

/** Frames and the values of options are padded to whole words. */
export const padded = (lenBytes: number): number => (lenBytes + 3) & ~3;
