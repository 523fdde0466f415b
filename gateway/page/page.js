// Makes a form of each operation in the OpenAPI file. All text is inserted as text.
const api = await (await fetch("/v1/openapi.json")).json();

function element(tag, properties, ...children) {
  const made = Object.assign(document.createElement(tag), properties);
  made.append(...children.filter(Boolean));
  return made;
}

function withCode(text = "") {
  return text.split("`").map((part, index) => (index % 2 ? element("code", {}, part) : part));
}

// Of a choice of bodies, the page shows the first.
function resolved(schema) {
  if (schema.$ref) return resolved(api.components.schemas[schema.$ref.split("/").pop()]);
  return schema.oneOf ? resolved(schema.oneOf[0]) : schema;
}

function example(schema) {
  const required = (schema.required ?? []).map((name) => [name, schema.properties[name].example ?? ""]);
  return schema.example ?? Object.fromEntries(required);
}

function fieldList(schema) {
  const rows = Object.entries(schema.properties ?? {}).flatMap(([name, field]) => [
    element("dt", {}, element("code", {}, name), schema.required?.includes(name) && " *"),
    element("dd", {}, ...withCode(field.description ?? resolved(field).description)),
  ]);
  return element("dl", {}, ...rows);
}

async function send(method, path, inputs, body, mediaType) {
  const headers = { Authorization: `Bearer ${document.getElementById("key").value}` };
  const query = new URLSearchParams();
  for (const [{ name, in: place }, { value }] of inputs.filter(([, input]) => input.value)) {
    if (place === "path") path = path.replace(`{${name}}`, encodeURIComponent(value));
    else if (place === "query") query.set(name, value);
    else headers[name] = value;
  }
  if (body) headers["Content-Type"] = mediaType;
  const reply = await fetch(`${path}?${query}`, { method, headers, body: body?.value });
  const text = await reply.text();
  const isJson = reply.headers.get("Content-Type")?.includes("json");
  return `${reply.status} ${reply.statusText}\n${isJson ? JSON.stringify(JSON.parse(text), null, 2) : text}`;
}

function form(method, path, operation) {
  const inputs = (operation.parameters ?? []).map((it) => [
    it,
    element("input", { name: it.name, required: !!it.required, value: it.example ?? "" }),
  ]);
  const labels = inputs.map(([it, input]) =>
    element("label", {}, it.name, element("small", {}, ...withCode(it.description)), input),
  );
  const [mediaType, content] = Object.entries(operation.requestBody?.content ?? {})[0] ?? [];
  const schema = content && resolved(content.schema ?? {});
  const value = mediaType === "application/json" ? JSON.stringify(example(schema), null, 2) : "";
  const body = schema && element("textarea", { rows: 8, value });
  const result = element("pre", { ariaLive: "polite" });
  const onsubmit = async (event) => {
    event.preventDefault();
    result.textContent = "…";
    const sent = send(method, path, inputs, body, mediaType);
    result.textContent = await sent.catch((error) => `No answer: ${error.message}`);
  };
  const bodyParts = schema ? [element("label", {}, "Body", element("small", {}, mediaType), body), fieldList(schema)] : [];
  return element("form", { onsubmit }, ...labels, ...bodyParts, element("button", {}, "Send"), result);
}

document.getElementById("about").textContent = api.info.description;
const sections = new Map(["payments", "holds", "accounts", "events", "registry"].map((tag) => [tag, []]));
for (const [path, methods] of Object.entries(api.paths)) {
  for (const [name, operation] of Object.entries(methods)) {
    const method = name.toUpperCase();
    const summary = element("summary", {}, element("b", {}, method), element("code", {}, path), operation.summary);
    const about = element("p", {}, ...withCode(operation.description));
    const details = element("details", { id: operation.operationId }, summary, about, form(method, path, operation));
    sections.set(operation.tags[0], [...(sections.get(operation.tags[0]) ?? []), details]);
  }
}
for (const [tag, operations] of sections) {
  document.getElementById("operations").append(element("h2", {}, tag), ...operations);
}
