import type { generateText, LanguageModelMiddleware, ToolSet } from "ai";

import type { RejectionOptions } from "../rejections.js";
import type { ScriptRoute, ScriptRouteOptions } from "../script/route.js";

export interface WithScriptOptions extends ScriptRouteOptions, RejectionOptions {
  /**
   * Those of the model's middleware that check tool calls or restrict the tools. Each call of a script passes through them as a model's
   * response. A model from `wrapLanguageModel` needs this option, even if it is `[]`.
   */
  middleware?: LanguageModelMiddleware | LanguageModelMiddleware[];
  /** Tools that only the model itself may call, such as one that `stopWhen` or `prepareStep` looks for in the steps. */
  exclude?: readonly string[];
}

export interface ScriptSetup extends RejectionOptions {
  route: ScriptRoute;
  middleware: LanguageModelMiddleware[] | undefined;
  exclude: ReadonlySet<string>;
}

/** The setup for one call of `generateText` or `streamText`. */
export interface CallSetup extends ScriptSetup {
  isStreamed: boolean;
}

/** The options of `generateText`. `streamText` and an agent have the same ones for tools. */
export type CallOptions = Parameters<typeof generateText<ToolSet>>[0];

/** The model request that a script answers. */
export interface Step extends Pick<
  CallOptions,
  "model" | "instructions" | "runtimeContext" | "providerOptions" | "toolChoice"
> {
  toolsContext: unknown;
  /** The SDK's id of the whole call. Undefined before its first request. */
  callId?: string;
  /** Such as "openai.chat". */
  provider?: string | undefined;
  /** The names of the tools in the request. Undefined if they are not known. */
  offered: readonly string[] | undefined;
  /** What the middleware has thrown at a script's call. It ends the run, as it would have for the model's own call. */
  tripwire?: { error: unknown };
}
