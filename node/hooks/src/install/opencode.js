// Written by `folklore install`, which replaces this file. `folklore uninstall` removes it.
// Passes OpenCode's events to `folklore hook opencode`, and its replies to the model.
import { execFile } from "node:child_process";

/** @type {string[]} */
const COMMAND = ["folklore", "hook", "opencode"];
const TIMEOUT_MS = 5000;
// Of two plugins with one id, OpenCode 2 would run the user's and skip the project's.
const ID = import.meta.url.includes("/.opencode/plugins/") ? "folklore-project" : "folklore";

/**
 * @typedef {{ hookSpecificOutput?: { additionalContext?: string }, systemMessage?: string }} Reply
 * @typedef {{ id: string, sessionID: string, messageID: string, type: string, text?: string, synthetic?: boolean }} Part
 * @typedef {{ output?: string, metadata?: { exit?: number | null }, content?: { type: string, text?: string }[] }} Result
 * @typedef {{ id?: string, role: string, content: any[], metadata?: Record<string, string> }} Message
 * @typedef {{ sessionID: string, messages: Message[], tools: object }} Request
 */

/**
 * Never rejects: a failing hook must not stop the agent.
 * @param {{ cwd: string } & Record<string, unknown>} event
 * @returns {Promise<Reply>}
 */
function callHook(event) {
  return new Promise((resolve) => {
    // A project's command finds its checkout by the working directory.
    const cwd = COMMAND.includes("--checkout") ? event.cwd : undefined;
    const child = execFile(COMMAND[0], COMMAND.slice(1), { cwd, timeout: TIMEOUT_MS, windowsHide: true }, (_, stdout) => {
      try {
        resolve(JSON.parse(stdout));
      } catch {
        resolve({});
      }
    });
    child.stdin?.on("error", () => {});
    child.stdin?.end(JSON.stringify(event));
  }).catch(() => ({}));
}

/** Sends the events of one folder's sessions in order, because OpenCode does not await all handlers. */
class Reporter {
  /** @type {Map<string, string | undefined>} The parent of each session. */
  parents = new Map();
  /** @type {Map<string, string[]>} Text for the model that has no message to go with, by session. */
  held = new Map();
  /** @type {Promise<unknown>} Settles when all events so far are answered. */
  queue = Promise.resolve();
  /** @type {Map<string, Map<string, string>>} What the assistant has said in the current turn of each session. */
  #said = new Map();

  /**
   * @param {string} directory
   * @param {(session: string) => Promise<string | undefined>} findParent
   * @param {(message: string) => void} [notify] Shows a notice to the user.
   */
  constructor(directory, findParent, notify) {
    this.directory = directory;
    this.findParent = findParent;
    this.notify = notify;
  }

  /**
   * @param {string} id
   * @returns {Promise<string>}
   */
  async #rootOf(id) {
    if (!this.parents.has(id)) this.parents.set(id, await this.findParent(id).catch(() => undefined));
    const parent = this.parents.get(id);
    return parent ? this.#rootOf(parent) : id;
  }

  /**
   * @param {string} name
   * @param {string} session
   * @param {object} fields
   * @returns {Promise<string | undefined>} Text for the model.
   */
  send(name, session, fields = {}) {
    const sent = this.queue.then(async () => {
      const root = await this.#rootOf(session);
      const ids = { session_id: root, agent_id: root === session ? undefined : session };
      const reply = await callHook({ hook_event_name: name, ...ids, cwd: this.directory, ...fields });
      if (reply.systemMessage) this.notify?.(reply.systemMessage);
      return reply.hookSpecificOutput?.additionalContext;
    }).catch(() => undefined);
    this.queue = sent;
    return sent;
  }

  /** @param {string} name @param {string} session @param {object} fields */
  sendAndHold(name, session, fields) {
    this.queue = this.send(name, session, fields).then((text) => {
      if (text) this.held.set(session, [...(this.held.get(session) ?? []), text]);
    });
  }

  /** @param {string} session @param {string} part @param {string} text */
  noteWords(session, part, text) {
    this.#said.set(session, (this.#said.get(session) ?? new Map()).set(part, text));
  }

  /** @param {string} session */
  async endTurn(session) {
    const words = [...(this.#said.get(session)?.values() ?? [])].join("\n");
    this.#said.delete(session);
    await this.send("Stop", session, words ? { last_assistant_message: words } : {});
  }

  async endSessions() {
    await this.queue;
    for (const [session, parent] of this.parents) {
      if (!parent) await this.send("SessionEnd", session);
    }
  }
}

/**
 * The plugin for OpenCode 1.
 * @param {{ client: any, directory: string }} context
 */
export const Folklore = async ({ client, directory }) => {
  const reporter = new Reporter(
    directory,
    async (id) => (await client.session.get({ path: { id } })).data?.parentID,
    (message) => client.tui.showToast({ body: { message, variant: "info" } }).catch(() => {}),
  );

  return {
    /** @param {{ sessionID: string }} input @param {{ parts: Part[] }} output */
    "chat.message": async ({ sessionID }, { parts }) => {
      const typed = parts.filter((part) => part.type === "text" && !part.synthetic);
      if (typed.length === 0) return;
      const text = await reporter.send("UserPromptSubmit", sessionID, { prompt: typed.map((part) => part.text).join("\n") });
      if (text) parts.push({ ...typed[0], id: `${typed[0].id}f`, text, synthetic: true });
    },

    /** @param {{ tool: string, sessionID: string, callID: string, args: object }} input @param {Result} result */
    "tool.execute.after": async ({ tool, sessionID, callID, args }, result) => {
      if (!result) return;
      const exit = result.metadata?.exit;
      // A command that was killed has a null exit code. An MCP tool has `content` in place of `output`.
      const response = exit === undefined ? (result.output ?? result.content) : { output: result.output, exit_code: exit ?? 1 };
      const call = { tool_name: tool, tool_use_id: callID, tool_input: args };
      const text = await reporter.send("PostToolUse", sessionID, { ...call, tool_response: response });
      if (text && Array.isArray(result.content)) result.content.push({ type: "text", text });
      else if (text) result.output = `${result.output}\n\n${text}`;
    },

    /** @param {{ sessionID?: string }} input @param {{ system: string[] }} output */
    "experimental.chat.system.transform": async ({ sessionID }, { system }) => {
      await reporter.queue;
      const texts = reporter.held.get(sessionID ?? "");
      // Some models accept only one system message.
      if (texts) system.push([...system.splice(-1), ...texts].join("\n\n"));
    },

    /** @param {{ event: { type: string, properties: any } }} input */
    event: async ({ event: { type, properties } }) => {
      const part = properties?.part;
      if (type === "session.created") {
        reporter.parents.set(properties.info.id, properties.info.parentID);
      } else if (type === "session.compacted") {
        reporter.held.delete(properties.sessionID);
        reporter.sendAndHold("SessionStart", properties.sessionID, { source: "compact" });
      } else if (type === "session.idle") {
        await reporter.endTurn(properties.sessionID);
      } else if (type === "message.part.updated" && part.type === "text" && part.time?.end && !part.synthetic) {
        // Only the assistant's parts are timed.
        reporter.noteWords(part.sessionID, part.id, part.text);
      } else if (type === "message.part.updated" && part.type === "tool" && part.state.status === "error") {
        const call = { tool_name: part.tool, tool_use_id: part.callID, tool_input: part.state.input };
        const aborted = part.state.error?.startsWith("Tool execution aborted");
        reporter.sendAndHold("PostToolUseFailure", part.sessionID, { ...call, error: part.state.error, is_interrupt: aborted });
      }
    },

    dispose: () => reporter.endSessions(),
  };
};

/** The plugin for OpenCode 2. Its server runs one for each folder, and shows each of them the events of all. */
class Plugin {
  /** @type {Map<string, string[]>} The sessions that are in a turn, with the tools that their model calls directly. */
  #working = new Map();
  /** @type {Set<string>} The sessions that were compacted after their last request. */
  #compacted = new Set();
  /** @type {Map<string, object>} The call that started each background command. */
  #background = new Map();

  /** @param {any} context */
  constructor({ location, session, storage }) {
    this.storage = storage;
    this.reporter = new Reporter(location.directory, async (sessionID) => (await session.get({ sessionID })).parentID);
  }

  /**
   * The reply is stored with the prompt, and not in its text, which the user sees and may edit.
   * @param {{ sessionID: string, prompt: { text: string }, metadata?: object }} input
   */
  async prompt(input) {
    const text = await this.reporter.send("UserPromptSubmit", input.sessionID, { prompt: input.prompt.text });
    if (text) input.metadata = { ...input.metadata, [ID]: text };
  }

  /** @param {{ tool: string, sessionID: string, id: string, input: object, result?: any, error?: any }} outcome */
  async toolEnded({ tool, sessionID, id, input, result, error }) {
    // A call that a script makes has the script's id, and the model does not see its result.
    const isDirect = this.#working.get(sessionID)?.includes(tool);
    const call = { tool_name: tool, tool_use_id: isDirect ? id : undefined, tool_input: input };
    if (error) return this.reporter.sendAndHold("PostToolUseFailure", sessionID, { ...call, ...failureOf(error) });
    const shell = tool === "shell" ? result.output : undefined;
    if (shell?.status === "running") {
      this.#background.set(shell.shellID, call);
      return;
    }
    // A command that was killed has no exit code.
    const response = shell ? { output: shell.output, exit_code: shell.exit ?? 1 } : (result.content ?? result.output);
    const fields = { ...call, tool_response: response };
    if (!isDirect || !Array.isArray(result.content)) return this.reporter.sendAndHold("PostToolUse", sessionID, fields);
    const text = await this.reporter.send("PostToolUse", sessionID, fields);
    if (text) result.content = [...result.content, { type: "text", text }];
  }

  /**
   * Attaches the held texts to the request's last message.
   * @param {Request} request
   */
  async beforeStep(request) {
    const { sessionID, messages, tools } = request;
    this.#working.set(sessionID, Object.keys(tools));
    if (this.#compacted.delete(sessionID)) this.reporter.sendAndHold("SessionStart", sessionID, { source: "compact" });
    await this.reporter.queue;
    const held = this.reporter.held.get(sessionID);
    const key = messages.map(keyOf).findLast(Boolean);
    if (held && key) {
      this.reporter.held.delete(sessionID);
      const attached = (await this.storage.get(sessionID)) ?? {};
      await this.storage.set(sessionID, { ...attached, [key]: [...(attached[key] ?? []), ...held] });
    }
    await this.addTexts(request);
  }

  /** @param {Request} request */
  async beforeCompaction(request) {
    this.#compacted.add(request.sessionID);
    await this.addTexts(request);
  }

  /**
   * Every request gets each text in the same place, as prompt caches and signed thinking require.
   * @param {Request} request
   */
  async addTexts(request) {
    const attached = (await this.storage.get(request.sessionID)) ?? {};
    request.messages = request.messages.flatMap((message) => {
      const texts = [message.metadata?.[ID], ...(attached[keyOf(message)] ?? [])].filter(Boolean);
      // Some providers join the parts without a separator.
      const parts = texts.map((text) => ({ type: "text", text: `\n\n${text}` }));
      if (parts.length === 0) return [message];
      if (message.role === "user") return [{ ...message, content: [...message.content, ...parts] }];
      return [message, { role: "user", content: parts }];
    });
  }

  /** @param {{ sessionID: string }} session */
  async endTurn({ sessionID }) {
    if (this.#working.delete(sessionID)) await this.reporter.endTurn(sessionID);
  }

  /** @param {{ type: string, data: any }} event */
  async event({ type, data }) {
    if (type === "session.text.ended" && this.#working.has(data.sessionID)) {
      this.reporter.noteWords(data.sessionID, `${data.assistantMessageID} ${data.ordinal}`, data.text);
    } else if (/^session\.execution\.(succeeded|failed|interrupted)$/.test(type)) {
      await this.endTurn(data);
    } else if (type === "session.compaction.failed") {
      this.#compacted.delete(data.sessionID);
    } else if (type === "session.deleted") {
      await this.storage.remove(data.sessionID);
    } else if (type === "session.inbox.enqueued" && data.item.type === "synthetic") {
      this.#reportBackground(data.sessionID, data.item.payload);
    }
  }

  /** @param {string} session @param {{ text: string, metadata?: any }} notice */
  #reportBackground(session, { text, metadata }) {
    const call = this.#background.get(metadata?.shellID);
    if (!call) return;
    this.#background.delete(metadata.shellID);
    const output = text.replace(/^<shell .*?">\n/s, "").replace(/(Exited with code \d+)?\n<\/shell>$/, "");
    this.reporter.sendAndHold("PostToolUse", session, { ...call, tool_response: { output, exit_code: metadata.exit ?? 1 } });
  }
}

/**
 * A tool's result has no id but that of its call.
 * @param {Message} message
 */
function keyOf(message) {
  return message.id ?? message.content[0]?.id ?? "";
}

/** @param {{ message: string, error?: { _tag?: string, message?: string, feedback?: string } }} error */
function failureOf({ message, error: cause }) {
  // `opencode run` refuses calls with feedback of its own, which must not count as the user's words.
  if (cause?.feedback && !cause.feedback.startsWith("This non-interactive run")) {
    return { error: `The user rejected the call, with this feedback: ${cause.feedback}` };
  }
  return { error: cause?.message || message, is_interrupt: cause?._tag?.startsWith("Permission") };
}

/**
 * OpenCode 2 ends the turn if a handler throws.
 * @param {(input: any) => Promise<unknown>} handler
 * @returns {(input: any) => Promise<unknown>}
 */
function guarded(handler) {
  return (input) => handler(input).catch((error) => console.error("folklore:", error));
}

/** @param {any} context */
async function setup(context) {
  const plugin = new Plugin(context);
  await context.session.hook("prompt", guarded((input) => plugin.prompt(input)));
  await context.session.hook("context", guarded((request) => plugin.beforeStep(request)));
  await context.session.hook("compaction", guarded((request) => plugin.beforeCompaction(request)));
  await context.session.hook("generate", guarded((request) => plugin.addTexts(request)));
  // Unlike an event, this makes `opencode run` wait until the turn's lessons are saved.
  await context.session.hook("experimental.idle", guarded((session) => plugin.endTurn(session)));
  await context.tool.hook("execute.after", guarded((outcome) => plugin.toolEnded(outcome)));
  // By default, a model reaches MCP tools only through scripts.
  await context.mcp.transform((/** @type {any} */ servers) => {
    servers.update("folklore", (/** @type {any} */ server) => {
      server.codemode ??= false;
    });
  });
  const handle = guarded((event) => plugin.event(event));
  const listen = guarded(async (events) => {
    for await (const event of events) handle(event);
  });
  listen(context.event.subscribe());
  return () => plugin.reporter.endSessions();
}

export default { id: ID, server: Folklore, setup };
