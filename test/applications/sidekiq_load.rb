# The Sidekiq load of the `sequential` benchmark. One thread enqueues jobs one at a time, while
# Sidekiq's default workers run them. Prints JSON metrics.
# Usage: REDIS_URL=redis://... WARM_UP_TASKS=N TASKS=N sidekiq -r ./sidekiq_load.rb
require 'json'

FINISHED = Queue.new

class NumberedJob
  include Sidekiq::Worker

  def perform(number)
    FINISHED << number
  end
end

def now_ms
  Process.clock_gettime(Process::CLOCK_MONOTONIC, :float_millisecond)
end

# Returns the milliseconds from enqueuing the first job until all have run.
def run_jobs(count)
  started_at = now_ms
  count.times { |number| NumberedJob.perform_async(number) }
  finished = Array.new(count) { FINISHED.pop }
  elapsed_ms = now_ms - started_at
  raise 'a job was lost or repeated' unless finished.sort == (0...count).to_a

  elapsed_ms
end

Sidekiq.logger = Sidekiq::Logger.new($stderr, level: :warn)
Sidekiq.configure_server do |config|
  config.on(:startup) do
    Thread.new do
      # The first job also waits for the workers to start.
      run_jobs(1 + Integer(ENV.fetch('WARM_UP_TASKS')))
      count = Integer(ENV.fetch('TASKS'))
      puts JSON.generate('ms per task' => run_jobs(count) / count)
      $stdout.flush
      exit!(0)
    rescue StandardError => e
      warn e.full_message
      exit!(1)
    end
  end
end
