// Agents on the official TypeScript clients, for node/python/tests/test_gateway_clients.py.
// Each argument is API,STREAMED,LIBRARY, and each line of output an agent's answer. The clients find the gateway
// through OPENAI_BASE_URL and ANTHROPIC_BASE_URL.

import Anthropic from "@anthropic-ai/sdk";
import OpenAI from "openai";

type Agent = (task: string, streamed: boolean) => Promise<string>;

const model = "scripted";
const parameters = { type: "object" as const, properties: { command: { type: "string" } } };

function shell({ command }: { command: string }): { exit_code: number; output: string } {
  const error = `main.c:(.text+0x1d): undefined reference to \`init_${/(\w+)\.c/.exec(command)?.[1]}'`;
  return command.includes(" -l") ? { exit_code: 0, output: "" } : { exit_code: 1, output: error };
}

const chat: Agent = async (task, streamed) => {
  const api = new OpenAI().chat.completions;
  const messages: OpenAI.ChatCompletionMessageParam[] = [{ role: "user", content: task }];
  const request = { model, messages, tools: [{ type: "function" as const, function: { name: "bash", parameters } }] };
  for (;;) {
    const completion = await (streamed ? api.stream(request).finalChatCompletion() : api.create(request));
    const { message } = completion.choices[0];
    const call = message.tool_calls?.[0];
    if (call?.type !== "function") return message.content ?? "";
    const content = JSON.stringify(shell(JSON.parse(call.function.arguments)));
    messages.push(message, { role: "tool", tool_call_id: call.id, content });
  }
};

const responses: Agent = async (task, streamed) => {
  const api = new OpenAI().responses;
  const input: OpenAI.Responses.ResponseInput = [{ role: "user", content: task }];
  const request = { model, input, tools: [{ type: "function" as const, name: "bash", parameters, strict: false }] };
  for (;;) {
    const response = await (streamed ? api.stream(request).finalResponse() : api.create(request));
    const [item] = response.output;
    if (item.type === "message") return item.content.map((part) => ("text" in part ? part.text : "")).join("");
    if (item.type !== "function_call") throw new Error(`unexpected ${item.type}`);
    const output = JSON.stringify(shell(JSON.parse(item.arguments)));
    input.push(item, { type: "function_call_output", call_id: item.call_id, output });
  }
};

const anthropic: Agent = async (task, streamed) => {
  const api = new Anthropic().messages;
  const messages: Anthropic.MessageParam[] = [{ role: "user", content: task }];
  const request = { model, messages, max_tokens: 100, tools: [{ name: "bash", input_schema: parameters }] };
  for (;;) {
    const { content } = await (streamed ? api.stream(request).finalMessage() : api.create(request));
    const [block] = content;
    if (block.type !== "tool_use") return block.type === "text" ? block.text : "";
    const { exit_code, output } = shell(block.input as { command: string });
    const result = { type: "tool_result" as const, tool_use_id: block.id, content: output, is_error: exit_code > 0 };
    messages.push({ role: "assistant", content }, { role: "user", content: [result] });
  }
};

const agents: Record<string, Agent> = { chat, responses, anthropic };
for (const argument of process.argv.slice(2)) {
  const [api, streamed, library] = argument.split(",");
  console.log(await agents[api](`Build ${library}`, streamed === "True"));
}
