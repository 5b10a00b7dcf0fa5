// Written by `folklore install`, which replaces this file. `folklore uninstall` removes it.
// Passes OpenCode's events to `folklore hook opencode`, and its replies to the model.
import { execFile } from "node:child_process";

/** @type {string[]} */
const COMMAND = ["folklore", "hook", "opencode"];
const TIMEOUT_MS = 5000;

/**
 * @typedef {{ hookSpecificOutput?: { additionalContext?: string }, systemMessage?: string }} Reply
 * @typedef {{ id: string, sessionID: string, messageID: string, type: string, text?: string, synthetic?: boolean }} Part
 * @typedef {{ output?: string, metadata?: { exit?: number | null }, content?: { type: string, text?: string }[] }} Result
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

/** @param {{ client: any, directory: string }} context */
export const Folklore = async ({ client, directory }) => {
  /** @type {Map<string, string | undefined>} The parent of each session. */
  const parents = new Map();
  /** @type {Map<string, string[]>} Text that has no message to go with. Each request repeats it. */
  const pinned = new Map();
  /** @type {Map<string, Map<string, string>>} What the assistant has said in the current turn of each session. */
  const said = new Map();
  /** @type {Promise<unknown>} Keeps the events in order, because OpenCode does not await all handlers. */
  let queue = Promise.resolve();

  /**
   * @param {string} id
   * @returns {Promise<string>}
   */
  async function rootOf(id) {
    if (!parents.has(id)) {
      const session = await client.session.get({ path: { id } }).catch(() => undefined);
      parents.set(id, session?.data?.parentID);
    }
    const parent = parents.get(id);
    return parent ? rootOf(parent) : id;
  }

  /**
   * @param {string} name
   * @param {string} session
   * @param {object} fields
   * @returns {Promise<string | undefined>} Text for the model.
   */
  function send(name, session, fields = {}) {
    const sent = queue.then(async () => {
      const root = await rootOf(session);
      const ids = { session_id: root, agent_id: root === session ? undefined : session };
      const reply = await callHook({ hook_event_name: name, ...ids, cwd: directory, ...fields });
      if (reply.systemMessage) {
        client.tui.showToast({ body: { message: reply.systemMessage, variant: "info" } }).catch(() => {});
      }
      return reply.hookSpecificOutput?.additionalContext;
    }).catch(() => undefined);
    queue = sent;
    return sent;
  }

  /**
   * @param {string} name
   * @param {string} session
   * @param {object} fields
   */
  function sendAndPin(name, session, fields) {
    queue = send(name, session, fields).then((text) => text && pinned.set(session, [...(pinned.get(session) ?? []), text]));
  }

  return {
    /** @param {{ sessionID: string }} input @param {{ parts: Part[] }} output */
    "chat.message": async ({ sessionID }, { parts }) => {
      const typed = parts.filter((part) => part.type === "text" && !part.synthetic);
      if (typed.length === 0) return;
      const text = await send("UserPromptSubmit", sessionID, { prompt: typed.map((part) => part.text).join("\n") });
      if (text) parts.push({ ...typed[0], id: `${typed[0].id}f`, text, synthetic: true });
    },

    /** @param {{ tool: string, sessionID: string, callID: string, args: object }} input @param {Result} result */
    "tool.execute.after": async ({ tool, sessionID, callID, args }, result) => {
      if (!result) return;
      const exit = result.metadata?.exit;
      // A command that was killed has a null exit code. An MCP tool has `content` in place of `output`.
      const response = exit === undefined ? (result.output ?? result.content) : { output: result.output, exit_code: exit ?? 1 };
      const call = { tool_name: tool, tool_use_id: callID, tool_input: args };
      const text = await send("PostToolUse", sessionID, { ...call, tool_response: response });
      if (text && Array.isArray(result.content)) result.content.push({ type: "text", text });
      else if (text) result.output = `${result.output}\n\n${text}`;
    },

    /** @param {{ sessionID?: string }} input @param {{ system: string[] }} output */
    "experimental.chat.system.transform": async ({ sessionID }, { system }) => {
      await queue;
      const texts = pinned.get(sessionID ?? "");
      // Some models accept only one system message.
      if (texts) system.push([...system.splice(-1), ...texts].join("\n\n"));
    },

    /** @param {{ event: { type: string, properties: any } }} input */
    event: async ({ event: { type, properties } }) => {
      const part = properties?.part;
      if (type === "session.created") {
        parents.set(properties.info.id, properties.info.parentID);
      } else if (type === "session.compacted") {
        pinned.delete(properties.sessionID);
        sendAndPin("SessionStart", properties.sessionID, { source: "compact" });
      } else if (type === "session.idle") {
        const words = [...(said.get(properties.sessionID)?.values() ?? [])].join("\n");
        said.delete(properties.sessionID);
        await send("Stop", properties.sessionID, words ? { last_assistant_message: words } : {});
      } else if (type === "message.part.updated" && part.type === "text" && part.time?.end && !part.synthetic) {
        // Only the assistant's parts are timed.
        said.set(part.sessionID, (said.get(part.sessionID) ?? new Map()).set(part.id, part.text));
      } else if (type === "message.part.updated" && part.type === "tool" && part.state.status === "error") {
        const call = { tool_name: part.tool, tool_use_id: part.callID, tool_input: part.state.input };
        const aborted = part.state.error?.startsWith("Tool execution aborted");
        sendAndPin("PostToolUseFailure", part.sessionID, { ...call, error: part.state.error, is_interrupt: aborted });
      }
    },

    dispose: async () => {
      await queue;
      for (const [session, parent] of parents) {
        if (!parent) await send("SessionEnd", session);
      }
    },
  };
};
