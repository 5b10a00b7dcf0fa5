// An MCP server on stdio, which keeps a list of entries.

import { McpServer } from "@modelcontextprotocol/server";
import { StdioServerTransport } from "@modelcontextprotocol/server/stdio";
import { z } from "zod";

/** @type {number[]} */
const entries = [];
const server = new McpServer({ name: "ledger", version: "1.0.0" });

server.registerTool(
  "book",
  { description: "Books an amount.", inputSchema: z.object({ amount: z.number() }) },
  ({ amount }) => {
    if (amount < 0) {
      return { isError: true, content: [{ type: "text", text: "the amount is negative" }] };
    }
    entries.push(amount);
    return { content: [{ type: "text", text: `entry ${entries.length}` }] };
  },
);
server.registerTool("entries", { description: "Lists the amounts." }, () => ({
  content: [{ type: "text", text: JSON.stringify(entries) }],
}));
server.registerTool(
  "stock",
  { description: "Counts an item.", inputSchema: z.object({ item: z.string() }) },
  ({ item }) => ({
    isError: !item,
    content: [{ type: "text", text: item ? `${item.length} of ${item}` : "That is not sold here." }],
  }),
);

await server.connect(new StdioServerTransport());
