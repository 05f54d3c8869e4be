/** Shows a sentence that was written for a terminal, with code in place of its backticks. */
export const withCode = (text: string) =>
  text.split(/`([^`\n]+)`/).map((part, i) => (i % 2 === 0 ? part : <code key={i}>{part}</code>));

export const Prose = ({ text }: { text: string }) => <span>{withCode(text)}</span>;

export const paragraphs = (texts: readonly string[], style?: string) =>
  texts.map((text) => (
    <p key={text} class={style}>
      <Prose text={text} />
    </p>
  ));
