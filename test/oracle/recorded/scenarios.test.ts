import { testScenarios } from "./replay.ts";

testScenarios("short");
