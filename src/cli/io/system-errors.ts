/** System calls that are expected to fail in some ways. */

/** Runs `call`, and returns false if it fails with one of `codes`. */
export function succeeds(call: () => void, codes: readonly string[]): boolean {
  try {
    call();
    return true;
  } catch (error) {
    if (codes.includes((error as NodeJS.ErrnoException).code ?? "")) return false;
    throw error;
  }
}
