// A driver for KafkaJS. In examples/drivers:
//
//   npm install --prefix kafkajs && fencepost client -- node kafkajs/driver.js
const fs = require('node:fs')
const { setTimeout: sleep } = require('node:timers/promises')
const { CompressionTypes, Kafka, Partitioners, logLevel } = require('kafkajs')

// A pipeline gives up after so many errors with the same records.
const ATTEMPTS = 3
const job = JSON.parse(process.env.FENCEPOST_JOB)
const started = Date.now() % 10_000_000
let names = 0
let steps = 0

const newName = () => `${started}-${++names}`
const nextStep = () => job.steps[steps++ % job.steps.length]
const tuned = settings => (job.defaults ? {} : settings)
const say = (name, fields) => console.log(JSON.stringify({ name, ...fields }))

// Reports a programming error in the library's code, also if that is the cause of another error.
function sayIfDefect(error) {
  for (let one = error; one; one = one.cause) {
    const frame = one.stack?.split('\n').find(line => /^ +at .*\//.test(line))
    const isDefect = [TypeError, RangeError, ReferenceError].includes(one.constructor)
    if (isDefect && frame?.includes('node_modules/kafkajs')) say('internal_error', { message: `${one} ${frame.trim()}` })
  }
}

// Reports a call that may block, and its end.
async function call(method, action) {
  say('call', { method })
  try {
    const result = await action()
    say('return', { method })
    return result
  } catch (error) {
    sayIfDefect(error)
    say('return', { method, error: error.message })
    throw error
  }
}

async function retried(method, action) {
  for (;;) {
    try {
      return await call(method, action)
    } catch {
      await sleep(500)
    }
  }
}

function security() {
  const {
    'security.protocol': protocol = '', 'ssl.ca.location': ca,
    'ssl.certificate.location': cert, 'ssl.key.location': key,
    'sasl.mechanism': mechanism = 'plain', 'sasl.username': username, 'sasl.password': password, ...unknown
  } = job.properties
  for (const name in unknown) {
    console.error(`${name}: this driver does not know the property`)
    process.exit(1)
  }
  return {
    ssl: /ssl$/i.test(protocol) && {
      ca: ca && fs.readFileSync(ca), cert: cert && fs.readFileSync(cert), key: key && fs.readFileSync(key),
    },
    sasl: username && { mechanism: mechanism.toLowerCase(), username, password },
  }
}

const kafka = new Kafka({
  brokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(','),
  requestTimeout: job.consumer['request.timeout.ms'],
  retry: { maxRetryTime: 1000 },
  logLevel: logLevel.NOTHING,
  ...security(),
})

// These are the settings that KafkaJS's manual asks of an idempotent producer.
const newProducer = () => kafka.producer({
  idempotent: true,
  maxInFlightRequests: 1,
  ...tuned({ retry: { retries: Number.MAX_SAFE_INTEGER } }),
  createPartitioner: Partitioners.DefaultPartitioner,
  transactionalId: job.producer['transactional.id'],
  transactionTimeout: job.producer['transaction.timeout.ms'],
})

const request = messages => ({
  topic: job.output,
  messages,
  acks: -1,
  timeout: job.producer['request.timeout.ms'],
  compression: job.producer['compression.type'] === 'gzip' ? CompressionTypes.GZIP : CompressionTypes.None,
})

async function producer() {
  const client = newProducer()
  await retried('connect', () => client.connect())
  const unanswered = new Set()
  for (;;) {
    const step = nextStep()
    const messages = step.records.map(({ partition, size }) => {
      const key = newName()
      return { key, value: key + '.'.repeat(size), partition }
    })
    messages.forEach(message => say('producer_send', message))
    const sending = client.send(request(messages)).then(
      results => reportSuccess(messages, results),
      error => {
        sayIfDefect(error)
        messages.forEach(({ key }) => say('producer_send_error', { key, message: error.message }))
      },
    ).finally(() => unanswered.delete(sending))
    unanswered.add(sending)
    if (step.wait) await Promise.all(unanswered)
    await sleep(step.pause_ms)
  }
}

function reportSuccess(messages, results) {
  const next = new Map(results.map(result => [result.partition, Number(result.baseOffset)]))
  for (const { key, partition } of messages) {
    const offset = next.get(partition) ?? -1
    say('producer_send_success', { key, offset })
    if (offset >= 0) next.set(partition, offset + 1)
  }
}

// KafkaJS restarts a consumer after a crash that it takes for retriable.
async function startConsumer(eachBatch, onJoin = () => {}) {
  const client = kafka.consumer({
    groupId: job.consumer['group.id'],
    sessionTimeout: job.consumer['session.timeout.ms'],
    heartbeatInterval: job.consumer['heartbeat.interval.ms'],
    rebalanceTimeout: job.consumer['max.poll.interval.ms'],
    ...tuned({ maxBytesPerPartition: job.consumer['max.partition.fetch.bytes'] }),
    maxWaitTimeInMs: 500,
  })
  client.on(client.events.CRASH, ({ payload }) => {
    sayIfDefect(payload.error)
    say(payload.restart ? 'error' : 'fatal_error', { message: `crash: ${payload.error.message}` })
    if (!payload.restart && job.role === 'pipeline') giveUp(payload.error)
  })
  client.on(client.events.GROUP_JOIN, ({ payload }) => {
    const partitions = Object.entries(payload.memberAssignment)
      .flatMap(([topic, numbers]) => numbers.map(partition => ({ topic, partition })))
    say('partitions_assigned', { partitions })
    onJoin()
  })
  await retried('connect', () => client.connect())
  await retried('subscribe', () => client.subscribe({ topics: job.inputs, fromBeginning: true }))
  say('call', { method: 'run', endless: true })
  await client.run({
    autoCommit: job.consumer['enable.auto.commit'],
    ...tuned({ autoCommitInterval: job.consumer['auto.commit.interval.ms'] }),
    eachBatch: ({ batch }) => batch.isEmpty() || eachBatch(batch, client),
  }).catch(error => say('fatal_error', { message: error.message }))
  return client
}

const nextOffset = batch => Number(batch.messages.at(-1).offset) + 1

async function report(batch, client) {
  const { topic, partition } = batch
  for (const { offset, key, value } of batch.messages) {
    say('record_data', { topic, partition, offset: Number(offset), key: `${key}`, value: `${value}` })
  }
  const step = nextStep()
  if (step.commit && !job.consumer['enable.auto.commit']) {
    const offset = nextOffset(batch)
    // An error must not leave eachBatch, because KafkaJS would rightly pass the batch again.
    const commit = call('commitOffsets', () => client.commitOffsets([{ topic, partition, offset: `${offset}` }]))
      .then(() => true, () => false)
      .then(success => say('offsets_committed', { offsets: [{ topic, partition, offset }], success }))
    if (step.commit_with !== 'async') await commit
  }
  await sleep(step.pause_ms)
}

async function consumer() {
  for (;;) {
    const client = await startConsumer(report)
    await sleep(job.close_after_ms || 2 ** 30)
    job.close_after_ms *= 2
    await call('disconnect', () => client.disconnect()).catch(() => {})
    say('return', { method: 'run' })
  }
}

// Fencepost starts the pipeline again. The promise never resolves, so that no further batch is copied.
function giveUp(error) {
  say('fatal_error', { message: error.message })
  setTimeout(() => process.exit(75), 500)
  return new Promise(() => {})
}

// Only a new producer makes the committed offsets stable, so the pipeline ends with its first assignment.
async function pipeline() {
  const client = newProducer()
  await retried('connect', () => client.connect())
  const begin = () => call('transaction', () => client.transaction())
  let transaction = await begin().catch(giveUp)
  let joins = 0
  async function copy(batch) {
    if (joins > 1) throw new Error('the consumer has joined again')
    const { topic, partition, messages } = batch
    const offsets = [{ topic, partitions: [{ partition, offset: `${nextOffset(batch)}` }] }]
    for (let isCommitted = false, failures = 0; !isCommitted;) {
      const step = nextStep()
      const name = newName()
      say('transaction_begun', { transaction: name, keys: messages.map(({ key }) => `${key}`) })
      try {
        const outputs = messages.map(({ key }) => ({ key, value: name, partition }))
        await call('send', () => transaction.send(request(outputs)))
        await call('sendOffsets', () =>
          transaction.sendOffsets({ consumerGroupId: job.consumer['group.id'], topics: offsets }))
        if (step.commit) await call('commit', () => transaction.commit())
        isCommitted = step.commit
      } catch (error) {
        if (++failures === ATTEMPTS) throw error
      }
      if (!isCommitted) await call('abort', () => transaction.abort())
      say(isCommitted ? 'transaction_committed' : 'transaction_aborted', { transaction: name })
      await sleep(step.pause_ms)
      transaction = await begin()
    }
  }
  await startConsumer(batch => copy(batch).catch(giveUp), () => joins++)
}

// The driver handles the errors of all its calls. So the library has thrown this one where nobody can catch it.
process.on('uncaughtException', error => {
  console.error(error)
  if (error.stack?.includes('node_modules/kafkajs')) process.kill(process.pid, 'SIGABRT')
  else process.exit(1)
})

say('startup_complete', {
  library: 'KafkaJS',
  version: require('kafkajs/package.json').version,
  oldest_version: '2.0.0',
  unsupported: ['ordering', 'group_metadata'],
})
if (job.role !== 'describe') {
  setInterval(() => say('alive'), 1000)
  const roles = { producer, consumer, pipeline }
  roles[job.role]()
}
