import { bankName, useNode } from "../api/node";
import type { BankHealth } from "../api/types";
import { href } from "../router";

/** Points to each bank whose replication `folklore doctor` finds fault with. */
export function NetworkNotices({ banks }: { banks: BankHealth[] }) {
  const node = useNode();
  return banks
    .filter(({ id, problem }) => problem && (!node.bank || id === node.bank))
    .map(({ id }) => (
      <p key={id} class="notice bad">
        Bank {bankName(node.banks, id)} does not sync with all of its members.{" "}
        <a href={href("network")}>See what is wrong</a>
      </p>
    ));
}
