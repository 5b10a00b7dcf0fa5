import { call } from "../api/client";
import { useNode } from "../api/node";
import { may } from "../api/session";
import { useQuery } from "../api/useQuery";
import { plural, shortNode } from "../format";
import { ActionButton } from "../ui/ActionButton";
import { Loaded } from "../ui/Loaded";
import { Page } from "../ui/Page";
import { BankCard } from "./BankCard";

async function sync(): Promise<string> {
  const { peers, missing } = await call("sync", { wait: true, timeout_ms: 5000 });
  if (missing.length) return `${plural(missing.length, "peer")} did not sync yet, and will catch up when online.`;
  return peers.length ? `In sync with ${plural(peers.length, "peer")}.` : "This site has no peers to sync with.";
}

export function NetworkPage() {
  const { banks, bank } = useNode();
  const shown = banks.filter(({ id }) => !bank || id === bank);
  const seesPeers = may("read", "node");
  const query = useQuery("health", null, { enabled: seesPeers });
  const teams = useQuery("team/status", {}, { enabled: seesPeers });
  const data = teams.data && query.data && { ...query.data, ...teams.data };
  return (
    <Page
      title="Is the network healthy?"
      lead="Each member syncs with a few others, which pass its lessons on. One that is offline catches up when it is back. Open a member to see what came from it."
      actions={may("write", "node") && <ActionButton label="Sync now" action={sync} />}
    >
      {seesPeers ? (
        <Loaded query={{ ...query, data, error: query.error ?? teams.error }}>
          {(health) => (
            <>
              {health.duplicate_identities.map((id) => (
                <p key={id} class="notice bad">
                  Two running nodes share the identity {shortNode(id)}. Run <code>folklore doctor</code> for the remedy.
                </p>
              ))}
              {shown.map((it) => (
                <BankCard
                  key={it.id}
                  bank={it}
                  health={health.banks.find(({ id }) => id === it.id)}
                  mailbox={health.mailboxes.find(({ bank }) => bank === it.id)}
                  hasTeam={health.mailboxes.some((mailbox) => !mailbox.public)}
                />
              ))}
            </>
          )}
        </Loaded>
      ) : (
        <>
          <p class="notice info">Links and lag need a token for all banks. This session shows the members only.</p>
          {shown.map((it) => (
            <BankCard key={it.id} bank={it} />
          ))}
        </>
      )}
    </Page>
  );
}
