/** The lab file in this directory repeats a recording of Docker 29. Its captures and final state must match. */
import { testCaptures } from "../lab-file-tests.ts";
import { testNewerDumps } from "../newer-dumps.ts";

testCaptures(import.meta.dirname);
testNewerDumps(import.meta.dirname);
