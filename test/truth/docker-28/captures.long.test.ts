/**
 * The lab files in this directory reproduce scenarios on Docker 28. Every capture must match the recorded
 * one.
 */
import { testCaptures } from "../lab-file-tests.ts";

testCaptures(import.meta.dirname);
