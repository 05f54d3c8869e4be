/** The lab file in this directory repeats a recording of Docker 29. Its captures and final state must match. */
import { testRecordings } from "../lab-file-tests.ts";
import { NEWER_DUMPS } from "../newer-dumps.ts";

testRecordings(import.meta.dirname, NEWER_DUMPS);
