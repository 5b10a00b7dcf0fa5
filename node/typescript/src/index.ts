export { FolkloreError, type ErrorCode } from "./errors.js";
export { reportOutcome, type ReportOptions } from "./gateway.js";
export { Memory, type MemoryOptions, type RunOptions } from "./memory.js";
export type { EndOptions, ModelStep, Run, StepOptions } from "./run.js";
export type { ToolDefinition } from "./script/definition.js";
export { type ScriptRunOptions, ScriptTool, type ScriptToolOptions, type ToolFunction } from "./script/table.js";
export { toolAction } from "./text.js";
export type { Context, Outcome, RunResult } from "./types.js";
export type { UsageOptions } from "./usage.js";
