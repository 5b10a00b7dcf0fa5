// The tool by which a model runs a script. The daemon recognises it by its name and its description.

export const SCRIPT_NAME = "script";

export const SCRIPT_DESCRIPTION =
  "Run the body of a JavaScript generator function, to do several turns' work in one. " +
  "`const results = yield [[TOOL, ARGUMENTS], ...]` calls your other tools in order, and gives their results as " +
  "strings. You see only the string that it returns, any failed calls, or its error and last results. " +
  "Dates, URLs and base64 work, but there is no current time, randomness, Intl, console, await or I/O.";

/** The JSON schema of the tool's arguments. It is valid in strict mode. */
export function scriptParameters() {
  return {
    type: "object" as const,
    properties: { code: { type: "string" as const } },
    required: ["code"],
    additionalProperties: false,
  };
}

/** A tool in the form that Chat Completions and `Memory.run` take. */
export type ToolDefinition = {
  type: "function";
  function: { name: string; description?: string; parameters: Record<string, unknown> };
};

export function scriptDefinition(): ToolDefinition {
  return {
    type: "function",
    function: { name: SCRIPT_NAME, description: SCRIPT_DESCRIPTION, parameters: scriptParameters() },
  };
}

export function refuseNamesake(tools: object): void {
  if (Object.hasOwn(tools, SCRIPT_NAME)) {
    throw new TypeError(`the agent already has a tool named \`${SCRIPT_NAME}\`: Folklore's tool needs that name`);
  }
}
