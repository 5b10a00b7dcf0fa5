// What a model's request lets a script call. Folklore checks each call against it.

export interface Offer {
  /** By name: a tool's definition as the request has it, or only its name if no schema binds its calls. */
  tools: ReadonlyMap<string, string | object>;
  /** The request's own, in any provider's form, or a list of the allowed names. */
  toolChoice?: unknown;
}

/** What is read of a tool in any provider's request. */
interface RequestTool {
  name?: string;
  function?: { name?: string };
  toolSpec?: { name?: string };
  functionDeclarations?: readonly object[];
  defer_loading?: boolean;
  allowed_callers?: readonly string[];
}

/** The tools of a request that the model can call directly, each with its name. */
export function directTools(tools: readonly object[]): [string, object][] {
  return tools.flatMap((tool: RequestTool): [string, object][] => {
    if (tool.functionDeclarations) {
      return directTools(tool.functionDeclarations);
    }
    const name = (tool.function ?? tool.toolSpec ?? tool).name;
    const isDirect = !tool.defer_loading && (tool.allowed_callers?.includes("direct") ?? true);
    return name && isDirect ? [[name, tool]] : [];
  });
}
