/** The lab files in this directory repeat recordings of Docker 20.10. Their captures and final states must match. */
import { testRecordings } from "../lab-file-tests.ts";

testRecordings(import.meta.dirname);
