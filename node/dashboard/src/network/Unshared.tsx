import type { Bank, Mailbox } from "../api/types";
import { Empty } from "../ui/Empty";

/** Says how to share a bank that has no other member. */
export function Unshared({ bank, mailbox, hasTeam }: { bank: Bank; mailbox?: Mailbox; hasTeam: boolean }) {
  if (mailbox?.public) {
    return (
      <Empty title="This bank is published through git">
        Anyone who can read its repository can run <code>folklore bank follow URL</code>.
      </Empty>
    );
  }
  if (mailbox) {
    return (
      <Empty title="No teammate has joined yet">
        Commit and push the team file. Each teammate then runs <code>folklore team join</code> in their checkout.
      </Empty>
    );
  }
  const isLocal = bank.name === "hooks-local";
  return (
    <Empty title={isLocal ? "This bank stays on this machine" : "No peers yet"}>
      To share {hasTeam ? "another" : "a"} project's lessons through its git remote, run <code>folklore team init</code>{" "}
      in its checkout.
      {!isLocal && !hasTeam && (
        <>
          {" "}
          Without git, run <code>folklore bank invite {bank.id.slice(0, 8)} --name NAME</code> here, then{" "}
          <code>folklore bank join TICKET</code> on another machine.
        </>
      )}
    </Empty>
  );
}
