import { useEffect } from "preact/hooks";
import { NodeContext } from "../api/node";
import { useQuery } from "../api/useQuery";
import { persistent, useStore } from "../store";
import { Dialog } from "../ui/Dialog";
import { Loaded } from "../ui/Loaded";
import { Toast } from "../ui/Toast";
import { CurrentView } from "./CurrentView";
import { HowToReconnect } from "./Disconnected";
import { Navigation } from "./Navigation";
import { Toolbar } from "./Toolbar";

const selectedBank = persistent("folklore.bank", "");

/** A daemon that has restarted has another port by default, so waiting for it here would never end. */
const PATIENCE_MS = 60_000;

/** Calls `onLost` once the daemon has not answered for a while. */
export function Layout({ onLost }: { onLost: () => void }) {
  const status = useQuery("status", null, { timeoutMs: 10_000 });
  const isSilent = Boolean(status.error);
  useEffect(() => {
    const timer = isSilent ? setTimeout(onLost, PATIENCE_MS) : undefined;
    return () => clearTimeout(timer);
  }, [isSilent]);
  const selected = useStore(selectedBank);
  const banks = (status.data?.banks ?? []).toSorted((a, b) => +b.default - +a.default || a.name.localeCompare(b.name));
  const bank = banks.find(({ id }) => id === selected)?.id;
  return (
    <NodeContext.Provider
      value={{ node: status.data?.node ?? "", version: status.data?.version, fleet: status.data?.fleet, banks, bank }}
    >
      <header class="masthead">
        <button class="skip" onClick={() => document.querySelector("h1")?.focus()}>
          Skip to content
        </button>
        <span class="brand">
          <img src="icon.svg" alt="" width="28" height="28" />
          <span class="wide-only">Folklore</span>
        </span>
        <Navigation />
        <Toolbar onBank={(id) => selectedBank.set(id)} />
      </header>
      <main class="stack">
        {status.error && (
          <p class="notice bad offline" role="alert">
            <strong>The daemon is not answering.</strong> This page may be out of date, and tries again for a minute.{" "}
            <HowToReconnect />
          </p>
        )}
        <Loaded query={status}>{() => <CurrentView />}</Loaded>
        <Dialog />
        <Toast />
      </main>
      <footer class="meta">
        <span>Folklore {status.data?.version}</span>
        <span>Node {status.data?.node}</span>
        <a href="licenses.txt">Licences</a>
      </footer>
    </NodeContext.Provider>
  );
}
