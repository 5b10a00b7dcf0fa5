import { useLayoutEffect, useState } from "preact/hooks";
import { session } from "../api/session";
import { useStore } from "../store";
import { Disconnected } from "./Disconnected";
import { Layout } from "./Layout";
import { signingIn } from "./login";
import { SignIn } from "./SignIn";

export function App() {
  const current = useStore(session);
  const [isLost, setLost] = useState(false);
  useLayoutEffect(() => setLost(false), [current?.token]);
  if (useStore(signingIn))
    return (
      <main class="sign-in" aria-busy>
        Signing in…
      </main>
    );
  if (!current) return <SignIn />;
  if (isLost) return <Disconnected onRetry={() => setLost(false)} />;
  return <Layout key={current.token} onLost={() => setLost(true)} />;
}
