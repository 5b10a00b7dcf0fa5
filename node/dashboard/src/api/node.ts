import { createContext } from "preact";
import { useContext } from "preact/hooks";
import type { Bank } from "./types";

interface NodeInfo {
  /** This node's id. */
  node: string;
  version?: string;
  /** Whether it is a fleet's site, to which advice about coding agents does not apply. */
  fleet?: boolean;
  banks: Bank[];
  /** The bank that the user selected, if not all. */
  bank?: string;
}

export const NodeContext = createContext<NodeInfo>({ node: "", banks: [] });

export function useNode(): NodeInfo {
  return useContext(NodeContext);
}

/** Owners choose the names, so two banks can have the same one. */
export function bankName(banks: Bank[], id: string): string {
  const name = banks.find((bank) => bank.id === id)?.name ?? "unknown";
  return banks.filter((bank) => bank.name === name).length === 1 ? name : `${name} (${id.slice(0, 8)})`;
}
