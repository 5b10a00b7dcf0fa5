import { useNode } from "../api/node";
import type { Bank, Mailbox } from "../api/types";
import { Empty } from "../ui/Empty";

/** Says how to share a bank that has no other member. */
export function Unshared({ bank, mailbox, hasTeam }: { bank: Bank; mailbox?: Mailbox; hasTeam: boolean }) {
  const { fleet } = useNode();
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
  const title = isLocal ? "This bank stays on this machine" : "No peers yet";
  if (fleet && bank.default) {
    return (
      <Empty title="No other site has joined yet">
        Run <code>folklore fleet init</code> here for a ticket, then <code>folklore fleet join TICKET</code> at the
        other site.
      </Empty>
    );
  }
  if (fleet) return <Empty title={title}>The fleet's sites share the default bank, and not this one.</Empty>;
  return (
    <Empty title={title}>
      To share {hasTeam ? "another" : "a"} project's lessons through its git remote, run <code>folklore team init</code>{" "}
      in its checkout.
      {!isLocal && !hasTeam && (
        <>
          {" "}
          Without git, run <code>folklore bank invite {bank.id.slice(0, 8)} --name NAME</code> here, then{" "}
          <code>folklore bank join TICKET</code> on another machine. For your own agents at several sites, run{" "}
          <code>folklore fleet init</code>.
        </>
      )}
    </Empty>
  );
}
