# Copy this to .github/workflows/lessons.yml. In the repository's settings, add:
# - the secret FOLKLORE_CURATOR_KEY;
# - the variables FOLKLORE_SOURCE and FOLKLORE_REVISION: Folklore's git URL, and the commit to build.
name: lessons
on:
  pull_request:
    paths: ["lessons/**"]
  push:
    branches: [main]
    paths: ["lessons/**"]

# One key must not publish twice at the same time.
concurrency: lessons-${{ github.ref }}

jobs:
  lessons:
    runs-on: ubuntu-latest
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # for each lesson's author and date
      - id: cache
        uses: actions/cache@v4
        with:
          path: ~/.cargo/bin/folklore
          key: folklore-${{ vars.FOLKLORE_REVISION }}
      - if: steps.cache.outputs.cache-hit != 'true'
        run: cargo install --locked --git "$SOURCE" --rev "$REVISION" folklore-node
        working-directory: ${{ runner.temp }}
        env:
          SOURCE: ${{ vars.FOLKLORE_SOURCE }}
          REVISION: ${{ vars.FOLKLORE_REVISION }}
      - if: github.event_name == 'pull_request'
        run: folklore bank publish --from lessons --check
      - if: github.event_name == 'push'
        run: folklore bank publish --from lessons
        env:
          FOLKLORE_CURATOR_KEY: ${{ secrets.FOLKLORE_CURATOR_KEY }}
