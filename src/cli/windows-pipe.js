/** Recognizes the named pipes of Windows. Plain JavaScript, because the launcher uses it too. */

/**
 * Goes by the name alone: even `stat` connects to such a pipe, and Wireshark accepts only one connection.
 * @param {string} path
 * @returns {boolean}
 */
export const isWindowsPipe = (path) =>
  process.platform === "win32" && /^[\\/]{2}[^\\/]+[\\/]pipe[\\/]/i.test(path);
