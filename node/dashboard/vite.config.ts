import { defineConfig } from "vite";

// `npm run dev` forwards API calls to this daemon.
const daemon = process.env.FOLKLORE_URL;

export default defineConfig({
  base: "./",
  build: {
    license: { fileName: "licenses.txt" },
    modulePreload: false,
    // node/api-server/src/http/dashboard.rs embeds the files by name.
    rolldownOptions: { output: { entryFileNames: "app.js", assetFileNames: "app[extname]" } },
  },
  server: { proxy: daemon ? { "/v1": { target: daemon, changeOrigin: true, headers: { origin: daemon } } } : {} },
});
