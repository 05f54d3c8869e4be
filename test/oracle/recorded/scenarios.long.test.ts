import { testScenarios } from "./replay.ts";

testScenarios("long");
