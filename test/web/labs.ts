/** A small lab for the tests of the site. */

/** Returns a lab file with the machines `a` and `b`. */
export const labFile = (prose: string, commands: string): string => `---
segments:
  lan: { subnet: 10.0.0.0/24 }
machines:
  a: { lan: 10.0.0.1 }
  b: { lan: 10.0.0.2 }
---
${prose}

\`\`\`console
${commands}
\`\`\`
`;

/** What the gallery of labs downloads after index.html. */
export const START_PAGE_FILES = ["site.json", "web/page.js", "web/style.css"];
