/** Converts the hops of a command's requests into the rows of a page. */

import type { RequestData } from "../host/spans.ts";
import { spanCells } from "../questions/span-text.ts";
import type { SpanRow } from "./model.ts";

const MAX_REQUESTS = 5;

/** Of many requests, those with a failed call come first. A request without calls has no rows. */
export const spanRows = (requests: readonly RequestData[]): SpanRow[] =>
  requests
    .filter(({ spans }) => spans.length > 0)
    .toSorted((a, b) => Number(b.failedCall !== undefined) - Number(a.failedCall !== undefined))
    .slice(0, MAX_REQUESTS)
    .flatMap((request) =>
      [request, ...request.spans].map((hop) => ({
        span: `request ${request.request}: ${hop.from} > ${hop.to}`,
        cells: spanCells(hop),
        hasFailed: "spans" in hop ? hop.failedCall !== undefined : hop.failure !== null,
      })),
    );
