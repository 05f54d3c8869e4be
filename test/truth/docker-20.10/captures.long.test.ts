/** The lab files in this directory reproduce real scenarios. Every capture must match the recorded one. */
import { testCaptures } from "../lab-file-tests.ts";

testCaptures(import.meta.dirname);
