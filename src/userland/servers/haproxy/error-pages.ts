/** The responses that HAProxy generates itself (src/http.c). */

const PAGES = {
  400: ["Bad request", "Your browser sent an invalid request."],
  403: ["Forbidden", "Request forbidden by administrative rules."],
  408: ["Request Time-out", "Your browser didn't send a complete request in time."],
  500: ["Internal Server Error", "An internal server error occurred."],
  502: ["Bad Gateway", "The server returned an invalid or incomplete response."],
  503: ["Service Unavailable", "No server is available to handle this request."],
  504: ["Gateway Time-out", "The server didn't respond in time."],
} as const;

export type ErrorStatus = keyof typeof PAGES;

/** Returns a complete response. `connection` is the value of the Connection header, or "". */
export function errorPage(status: ErrorStatus, connection = ""): string {
  const [reason, text] = PAGES[status];
  const body = `<html><body><h1>${status} ${reason}</h1>\n${text}\n</body></html>\n`;
  const last = connection === "" ? "" : `connection: ${connection}\r\n`;
  // A request that cannot be parsed is answered before a stream exists, with headers in another form.
  const headers =
    status === 400 || status === 408
      ? `Content-length: ${body.length}\r\nCache-Control: no-cache\r\nConnection: close\r\nContent-Type: text/html\r\n`
      : `content-length: ${body.length}\r\ncache-control: no-cache\r\ncontent-type: text/html\r\n${last}`;
  return `HTTP/1.1 ${status} ${reason}\r\n${headers}\r\n${body}`;
}
