/** The lab files in this directory repeat recordings of Docker 28. Their captures and final states must match. */
import { testRecordings } from "../lab-file-tests.ts";
import { NEWER_DUMPS } from "../newer-dumps.ts";

testRecordings(import.meta.dirname, NEWER_DUMPS);
